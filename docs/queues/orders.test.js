// BullMQ loses an order in a failover unless the producer verifies the write. usage: npx jest orders.test.js
const { Queue } = require("bullmq");
const { withRedisServer } = require("disque-mockd");

const add = (queue, order) => queue.add("order", { order });

async function addSafely(queue, order) {
    const jobId = `order-${order}`; // a fixed ID makes the add idempotent
    while (!(await queue.getJob(jobId).catch(() => null))) await queue.add("order", { order }, { jobId }).catch(() => {});
}

const keepsOrders = (addOrder) => withRedisServer(async (server) => {
    const queue = new Queue("orders", { connection: { port: server.port } });
    queue.on("error", () => {}); // ioredis reconnects automatically
    try {
        const fault = await server.fault("any on adds-a-job-to-the-queue : lose-write");
        await addOrder(queue, "tea");
        await fault.waitForHits(1);
        expect(await queue.count()).toBe(1);
    } finally {
        await queue.close();
    }
});

test.failing("unverified add is lost in a failover", keepsOrders(add));
test("verified add survives a failover", keepsOrders(addSafely));
