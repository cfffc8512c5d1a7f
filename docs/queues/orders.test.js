// BullMQ loses an order that a failover forgets, unless the program looks for it. usage: npx jest orders.test.js
const { Queue } = require("bullmq");
const { withRedisServer } = require("disque-mockd");

const add = (queue, order) => queue.add("order", { order });

async function addSafely(queue, order) {
    const jobId = `order-${order}`; // with the same ID, a second one changes nothing
    while (!(await queue.getJob(jobId).catch(() => null))) await queue.add("order", { order }, { jobId }).catch(() => {});
}

const keepsOrders = (addOrder) => withRedisServer(async (server) => {
    const queue = new Queue("orders", { connection: { port: server.port } });
    queue.on("error", () => {}); // it connects again
    try {
        const fault = await server.fault("any on adds-a-job-to-the-queue : forget");
        await addOrder(queue, "tea");
        await fault.waitForHits(1);
        expect(await queue.count()).toBe(1);
    } finally {
        await queue.close();
    }
});

test.failing("an order that was only added is lost", keepsOrders(add));
test("an order that is looked for is not", keepsOrders(addSafely));
