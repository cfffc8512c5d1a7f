"""Example client for `scn sweep --spawn` that stores three orders in Redis and fails unless exactly three are found.

usage: redis_shop.py PORT [BUG]
    resend      resend RPUSH if there is no reply, even though the order may have been added
    no-timeout  wait indefinitely for each reply
"""
import sys
import time

import redis

ORDERS = ["tea", "cups", "spoons"]
port = int(sys.argv[1])
bug = sys.argv[2] if len(sys.argv) > 2 else None
connection = None


def call_with_retry(command):
    """Calls command(connection) and returns its result, reconnecting and retrying after each error."""
    global connection
    while True:
        try:
            connection = connection or redis.Redis(port=port, socket_timeout=None if bug == "no-timeout" else 1)
            return command(connection)
        except redis.RedisError:
            connection = None
            time.sleep(0.1)


if bug == "resend":
    for order in ORDERS:
        call_with_retry(lambda client: client.rpush("orders", order))
    count = call_with_retry(lambda client: client.llen("orders"))
else:
    for order in ORDERS:  # SADD is idempotent, so retries are safe
        script = "-- Adds an order.\nreturn redis.call('SADD', KEYS[1], ARGV[1])"
        call_with_retry(lambda client: client.register_script(script)(["orders"], [order]))
    count = call_with_retry(lambda client: client.scard("orders"))
if count != len(ORDERS):
    sys.exit("expected %d orders, found %d" % (len(ORDERS), count))
