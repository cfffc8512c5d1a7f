// Adds three orders to a BullMQ queue and fails unless each is handled exactly once. usage: node orders.js [safe]
const { Queue, Worker } = require("bullmq");

const { hostname, port } = new URL(process.env.REDIS_URL);
const isSafe = process.argv[2] === "safe";
const connection = { host: hostname, port };
if (isSafe) {
    connection.socketTimeout = 2000; // by default, ioredis waits indefinitely for a reply
    connection.reconnectOnError = (error) => (error.message.includes("READONLY") ? 2 : false); // after a failover
}

const pause = (ms) => new Promise((done) => setTimeout(done, ms));
const queue = new Queue("orders", { connection });
queue.on("error", () => {}); // ioredis reconnects automatically
const added = [], handled = [];

// Retries until the job exists, because Redis may reject it when out of memory or lose it in a failover.
async function addSafely(order) {
    const jobId = `order-${order}`; // a fixed ID makes the add idempotent
    while (!(await queue.getJob(jobId).catch(() => null)))
        await queue.add("order", { order }, { jobId }).catch(() => pause(100));
}

async function run() {
    const worker = new Worker("orders", async (job) => handled.push(job.data.order), {
        connection: { ...connection, maxRetriesPerRequest: null },
        drainDelay: 1, // seconds to block waiting for a job; must be shorter than socketTimeout
        lockDuration: 5000, // longer than socketTimeout, but short enough to redeliver stalled jobs quickly
        stalledInterval: 1000,
        maxStalledCount: 3,
    });
    worker.on("error", () => {}); // ioredis reconnects automatically
    await Promise.race([new Promise((done) => worker.once("drained", done)), pause(2000)]); // wait until idle
    for (const order of ["tea", "cups", "spoons"]) {
        await pause(300); // let the worker become idle, as it usually is in production
        try {
            await (isSafe ? addSafely(order) : queue.add("order", { order }));
            added.push(order);
        } catch (error) {
            console.log(`${order} was not added: ${error.message}`); // a reported error is not a lost job
        }
    }
    while (!added.every((order) => handled.includes(order))) await pause(50);
    await pause(500); // wait for late duplicates
    const isOnce = new Set(handled).size === handled.length;
    if (!isOnce) console.log("handled more than once:", handled.join(" "));
    const active = await queue.getActiveCount(); // active jobs are redelivered when their locks expire
    if (active > 0) console.log("jobs awaiting redelivery:", active);
    process.exit(isOnce && active === 0 ? 0 : 1);
}
run();
