"""Tests the fault proxy used by `scn sweep --spawn`. The tests spend most of their time waiting, so they run in parallel,
each with its own proxy. usage: test_proxy.py BEHIND_PROXY SPAWN (see tests/support/behind_proxy.c)"""
import concurrent.futures
import os
import resource
import select
import shutil
import socket
import statistics
import subprocess
import sys
import time
import unittest


class Client:
    """A connection to the proxied server or to the proxy's control port."""

    def __init__(self, address=None):
        self.stream = socket.create_connection(address or server, timeout=8)
        self.lines = self.stream.makefile("rb")
        self.was_reset = False

    def send(self, *requests):
        """Sends all requests in a single write and returns self. If a reset has already arrived, read() reports it."""
        try:
            self.stream.sendall(b"".join(request.encode() + b"\r\n" for request in requests))
        except ConnectionResetError:
            self.was_reset = True
        return self

    def read(self):
        """Returns the next reply, or "reset", "timeout" or "closed" if no complete reply arrives."""
        try:
            line = self.lines.readline()
        except ConnectionResetError:
            return "reset"
        except TimeoutError:
            return "timeout"
        kind, text = line[:1], line[1:-2].decode()
        if line[-2:] != b"\r\n":
            return "reset" if self.was_reset else line.decode() + "closed"
        if kind == b"$":
            return None if text == "-1" else self.lines.read(int(text) + 2)[:-2].decode()
        if kind in b"*>%":
            return [self.read() for _ in range(int(text) * (2 if kind == b"%" else 1))]
        if kind == b"_":
            return None
        return int(text) if kind == b":" else kind.decode().replace("+", "") + text

    def call(self, *requests):
        """Sends the requests as a pipeline and returns the result of read() for each one."""
        self.send(*requests)
        return [self.read() for _ in requests]


def control(command):
    client = Client(control_address)
    client.stream.sendall(b"*1\r\n$%d\r\n%s\r\n" % (len(command), command.encode()))
    return client.read()


def can_connect():
    try:
        Client()
        return True
    except ConnectionRefusedError:
        return False


def reconnect():
    """Returns a new client as soon as the server accepts connections."""
    for _ in range(100):
        if can_connect():
            return Client()
        time.sleep(0.1)
    raise AssertionError("the server still refuses connections after 10 s")


def wait_for_blpop(client):
    """Polls the server until another client is blocked."""
    while "blocked_clients:1" not in client.call("INFO clients")[0]:
        pass


def start_run(fault=""):
    """Starts a new run with the given fault and returns a connected client."""
    assert control("new 1 then " + fault if fault else "new 1") == "OK"
    return Client()


class Proxy(unittest.TestCase):
    maxDiff = None

    def assert_transcript(self, *lines):
        """Asserts that the transcript of the current run equals `lines`, ignoring timing comments."""
        self.assertEqual([line for line in control("transcript") if not line.startswith("# after ")], list(lines))

    def assert_elapsed(self, start, seconds):
        """Asserts that about `seconds` have elapsed since `start`, allowing 3 s of slack for a busy machine."""
        self.assertGreaterEqual(time.monotonic() - start, seconds - 0.02)
        self.assertLess(time.monotonic() - start, seconds + 3)

    def assert_requests(self, field, expected):
        """Asserts that the values of `field` in the recorded requests equal `expected`."""
        self.assertEqual([dict(zip(*[iter(request)] * 2))[field] for request in control("requests")], expected)

    def test_each_fault_affects_target_command(self):
        """Pipelines three requests, then checks the replies, the elapsed time, the stored keys and the transcript."""
        readonly = "-READONLY You can't write against a read only replica."
        oom = "-OOM command not allowed when used memory > 'maxmemory'."
        for fault, replies, elapsed_s, data, transcript_line in [
            ("hang", ["OK", "timeout"], 1, ["1", None, None], "no reply"),
            ("close", ["OK", "closed"], 0.1, ["1", None, None], "closed"),
            ("execute-then reset", ["OK", "reset"], 0.1, ["1", "1", None], "lost: 1"),
            ("truncate 3", ["OK", ":1\rclosed"], 0.1, ["1", "1", None], "truncated: 1"),
            ("late", ["OK", 1, "OK"], 5, ["1", "1", "1"], "late: 1"),
            ("restart", ["OK", "reset"], 0.1, ["1", "1", None], "lost: 1"),
            ("read-only", ["OK", readonly, readonly], 0, ["1", None, None], readonly),
            ("oom", ["OK", oom, oom], 0, ["1", None, None], oom),
            ("lose-write", ["OK", 1, "reset"], 0.1, ["1", None, None], "write lost: 1"),
            ('error "-MISCONF no disk"', ["OK", "-MISCONF no disk", "OK"], 0, ["1", None, "1"], "-MISCONF no disk"),
        ]:
            with self.subTest(fault=fault):
                step = "fault any on INCR : " + fault
                client, start = start_run(step), time.monotonic()
                client.stream.settimeout(1 if fault == "hang" else 8)
                client.send("SET a 1", "INCR b", "SET c 1")
                self.assertEqual([client.read() for _ in replies], replies)
                self.assert_elapsed(start, elapsed_s)
                self.assertEqual(reconnect().call("MGET a b c"), [data])
                self.assertEqual(control("transcript")[:5], ["A.1> SET a 1", "  +OK", "# Hit by " + step, "A.1> INCR b", "  " + transcript_line])

    def test_fault_triggers_once(self):
        client = start_run("fault any on INCR after 1 : execute-then reset")
        self.assertEqual(client.call("INCR a", "INCR a"), [1, "reset"])
        self.assertEqual(Client().call("INCR a", "INCR a"), [3, 4])
        self.assert_requests("is-chosen", [0, 1, 0, 0])

    def test_reply_faults_skip_empty_replies(self):
        """The fault triggers on the reply that delivers a job, not on the empty replies that a polling worker receives."""
        for fault, replies in [("execute-then reset", ["reset"]), ("truncate 3", ["*2\rclosed"]), ("late", [["a", "tea"]])]:
            with self.subTest(fault=fault):
                client, other = start_run("fault any on BLPOP:a : " + fault), Client()
                self.assertEqual(client.call("BLPOP b 0.01", "BLPOP a 0.01"), [[], []])
                self.assertEqual(other.call("RPUSH a tea"), [1])
                self.assertEqual(client.call("BLPOP a 0.01"), replies)
                self.assert_requests("is-chosen", [0, 0, 0, 1])

    # ---- Behavior without faults ----

    def test_proxy_is_transparent_without_faults(self):
        client = start_run()
        self.assertEqual(client.call("SET a 1", "INCR a", "GET none"), ["OK", 2, None])
        client.stream.sendall(b"\r\n*0\r\nPING\r\n")
        self.assertEqual(client.read(), "PONG")
        self.assert_transcript("A.1> SET a 1", "  +OK", "A.1> INCR a", "  2", "A.1> GET none", "  nil", "A.1> PING", "  +PONG")
        start = time.monotonic()
        self.assertEqual(client.call("QUIT", ""), ["OK", "closed"])
        self.assert_elapsed(start, 0)
        client = Client()
        client.stream.sendall(b"PING\r\n*1\r\n%3\r\nfoo\r\n")
        self.assertEqual([client.read() for _ in range(3)], ["PONG", "-ERR Protocol error: expected '$', got '%'", "closed"])
        client = Client().send("PING")
        client.stream.shutdown(socket.SHUT_WR)  # a half-closed connection can still receive replies
        self.assertEqual([client.read(), client.read()], ["PONG", "closed"])
        self.assert_elapsed(start, 0)

    def test_new_run_resets_server_and_connection_numbers(self):
        for _ in range(2):
            first, second = start_run(), Client()
            self.assertEqual(first.call("INCR a"), [1])
            self.assertEqual(second.call("INCR a"), [2])
            if os.fork() == 0:
                Client().call("INCR a")
                os._exit(0)
            os.wait()
            self.assertEqual(Client().call("INCR a"), [4])
            self.assert_transcript("A.1> INCR a", "  1", "A.2> INCR a", "  2", "A.3> INCR a", "  3", "A.4> INCR a", "  4")
            self.assert_requests("conn", [1, 2, 3, 4])
            self.assert_requests("opened-after", [0, 0, 2, 3])
            self.assert_requests("process", [0, 0, 1, 0])
            self.assert_requests("depth", [0, 0, 1, 0])

    def test_server_processes_and_directories_are_removed(self):
        processes, dirs = [], []
        for fault in "read-only", "restart", "":
            client = start_run(fault and "fault any on PING : " + fault)
            for conn in client, Client():
                if fault == "read-only" or conn != client:
                    processes.append(int(conn.call("EVAL \"return redis.call('INFO', 'server'):match('process_id:(%d+)')\" 0")[0]))
                dirs.append(conn.call("CONFIG GET dir")[0][1])
                client.send("PING")
                if fault == "read-only":
                    client.read()
        start_run()
        for process in processes:
            self.assertRaises(ProcessLookupError, os.kill, process, 0)
        self.assertEqual([path for path in dirs if os.path.exists(path)], [])

    def test_proxy_accepts_many_clients(self):
        start_run("fault any on UNUSED : close")
        resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
        clients = [Client() for _ in range(60)]
        self.assertEqual([client.call("PING") for client in clients], [["PONG"]] * 60)

    def test_verbose_logging_does_not_block_server(self):
        """Covers both the original server and the read-only server that remains after a failover."""
        log_script = "EVAL \"for i = 1, 80 do redis.log(redis.LOG_WARNING, string.rep('x', 1000)) end return 1\" 0"
        client = start_run("fault any on PING : read-only")
        self.assertEqual([client.call(request)[0] for request in (log_script, "PING", log_script)], [1, "PONG", 1])

    def test_large_reply_is_flushed_before_close(self):
        """The client reads slowly, so the server closes its connection long before the client has received the whole reply."""
        client, other, size, received = start_run(), Client(), 5000000, b""
        client.stream.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        client.send("SETRANGE a %d ." % (size - 1), "GET a", "QUIT")
        while not received.endswith(b".\r\n+OK\r\n"):
            received += client.stream.recv(200000) or self.fail("the connection closed after %d bytes" % len(received))
            other.call("PING")
        self.assertEqual(len(received), len(":%d..$%d....+OK.." % (size, size)) + size)
        self.assertEqual(client.read(), "closed")

    # ---- Timing ----

    def test_lost_reply_resets_connection_promptly(self):
        """The reset is due after 0.1 s. If it is much later, clients with a short timeout see a timeout instead."""

        def reset_delay():
            client, start = start_run("fault any on INCR : execute-then reset"), time.monotonic()
            self.assertEqual(client.call("INCR a"), ["reset"])
            return time.monotonic() - start

        self.assertTrue(any(reset_delay() < 0.5 for _ in range(5)), "all five resets took at least 0.5 s")

    def test_replies_are_forwarded_without_stalling(self):
        """Machine load delays some replies, but a stall in the proxy delays all of them."""
        client, round_trips = start_run(), []
        for _ in range(30):
            start = time.monotonic()
            self.assertEqual(client.call("PING"), ["PONG"])
            round_trips.append(time.monotonic() - start)
        self.assertLess(statistics.median(round_trips), 0.05)

    def test_later_request_releases_late_reply(self):
        """A new request releases the delayed reply if it is sent at least 0.13 s after the reply was due. Earlier ones count as pipelined."""
        for pause in 0, 0.5:
            client, start = start_run("fault any on INCR : late"), time.monotonic()
            client.send("INCR a")
            while "  late: 1" not in control("transcript"):
                self.assert_elapsed(start, 0)
            time.sleep(pause)
            client.send("GET a", "INCR a")
            self.assertEqual(len(control("requests")), 3)
            was_early = time.monotonic() - start < 0.13
            self.assertEqual([client.read() for _ in range(3)], [1, "1", 2])
            if pause or was_early:  # on a busy machine, requests sent without a pause can arrive on either side of the limit
                self.assert_elapsed(start, pause or 5)
            start = time.monotonic()
            self.assertEqual(client.call("INCR a", "QUIT", ""), [3, "OK", "closed"])
            self.assert_elapsed(start, 0)

    def test_disconnect_waits_for_other_active_connections(self):
        """The proxy delays the disconnect by up to one second. On a restart, an active client gets a reply to every executed command."""
        for fault in "close", "restart":
            client, other = start_run("fault any on GET : " + fault), Client()
            time.sleep(1.1)
            count, times = 0, [time.monotonic()]
            client.send("GET a")
            while not select.select([client.stream], [], [], 0)[0]:
                reply = other.call("INCR b")[0]
                count = count if reply == "reset" else reply
                times.append(time.monotonic())
            times.append(time.monotonic())
            # On a busy machine, two consecutive round trips can span enough time for the other connection to look idle.
            if all(after - before < 0.1 for before, after in zip(times, times[2:] or times[1:])):
                self.assert_elapsed(times[0], 1)
            self.assertEqual(reconnect().call("INCRBY b 0"), [count])

    def test_restart_causes_temporary_outage(self):
        client, idle = start_run("fault any on INCR : restart"), Client()
        sha1 = client.call("SCRIPT LOAD 'return 1'")[0]
        start = time.monotonic()
        self.assertEqual(client.call("INCR a"), ["reset"])
        self.assertEqual(idle.read(), "reset")
        self.assert_elapsed(start, 0.1)
        client = reconnect()
        self.assert_elapsed(start, 0.1 + 1.3)
        self.assertEqual(client.call("SCRIPT EXISTS " + sha1, "GET a"), [[0], "1"])

    def test_outage_lasts_for_specified_duration(self):
        client, start = start_run("fault any on INCR : restart for 300ms"), time.monotonic()
        self.assertEqual(client.call("INCR a"), ["reset"])
        client = reconnect()
        self.assert_elapsed(start, 0.1 + 0.3)
        self.assertEqual(client.call("GET a"), ["1"])
        self.assertEqual(start_run("fault any on SET : refuse A for 10s").call("SET a 1"), ["OK"])
        control("advance 9s")
        self.assertFalse(can_connect())
        control("advance 1s")
        self.assertTrue(can_connect())

    def test_ignore_stalls_new_connections(self):
        """The blocking connect eventually succeeds because Linux retransmits the SYN after one second."""
        client, start = start_run("fault any on SET : ignore A for 900ms"), time.monotonic()
        self.assertEqual(client.call("SET a 1"), ["OK"])
        client = Client()
        self.assert_elapsed(start, 0.9)
        self.assertEqual(client.call("GET a"), ["1"])

    def test_delay_applies_to_selected_replies(self):
        """`x2` delays the next two replies and `always` delays every reply, including the first one on a new connection."""
        for step, delayed, prompt in ("fault any x2 : delay 200ms", 2, 5), ("fault any always : delay 200ms", 3, 0):
            client, times = start_run(step), [time.monotonic()]
            for _ in range(delayed + prompt):
                self.assertEqual(client.call("PING"), ["PONG"])
                times.append(time.monotonic())
            self.assertEqual([line for line in control("transcript") if "PONG" in line], ["  late: +PONG"] * delayed + ["  +PONG"] * prompt)
            round_trips = [after - before for before, after in zip(times, times[1:])]
            self.assertGreaterEqual(min(round_trips[:delayed]), 0.2)
            self.assertLess(min(round_trips[delayed:], default=0), 0.2)  # machine load can delay some of the other replies

    def test_delayed_reply_is_delivered_after_server_closes(self):
        client = start_run("fault any always : delay 200ms")
        self.assertEqual(client.call("QUIT", ""), ["OK", "closed"])

    def test_server_recovers_from_oom(self):
        client, start = start_run("fault any on SET : oom"), time.monotonic()
        self.assertIn("-OOM", client.call("SET a 1")[0])
        self.assertEqual(client.call("CONFIG GET maxmemory", "CONFIG GET maxmemory-policy"), [["maxmemory", "1"], ["maxmemory-policy", "noeviction"]])
        while "-OOM" in client.call("SET a 1")[0]:
            time.sleep(0.1)
        self.assert_elapsed(start, 1.3)
        self.assertEqual(client.call("SET a 1"), ["OK"])

    def test_refuse_expires_when_clock_advances(self):
        """The `advance` command moves the proxy's clock forward, which ends the refusal without waiting in real time."""
        for step in "fault any on SET : refuse A for 1300ms", "refuse A for 1300ms":
            if step.startswith("fault"):
                client = start_run(step)
                self.assertEqual(client.call("PING", "SET a 1"), ["PONG", "OK"])
            else:
                self.assertEqual(control("new 1 then " + step), "OK")
            self.assertFalse(can_connect())
            self.assertEqual(control("advance 1299ms"), "OK")
            self.assertFalse(can_connect())
            self.assertEqual(control("advance 1ms"), "OK")
            self.assertTrue(can_connect())

    def test_fault_does_not_affect_next_run(self):
        """Starting a new run cancels whatever the previous fault left in progress: a pending restart, an outage, the memory limit,
        or saving the data before each request."""
        for fault, request, pause in [
            ("restart", "INCR a", 0.05),
            ("restart", "INCR a", 0.5),
            ("oom", "INCR a", 0),
            ("lose-write", "BLPOP a 0", 0.5),
        ]:
            with self.subTest(fault=fault, pause=pause):
                start_run("fault any on %s : %s" % (request.split()[0], fault)).send(request)
                time.sleep(pause)
                client = start_run()
                self.assertEqual(client.call("CONFIG SET maxmemory 50mb", "SET a 1"), ["OK", "OK"])
                time.sleep(1.5)
                self.assertEqual(client.call("INCR a", "CONFIG GET maxmemory"), [2, ["maxmemory", "52428800"]])
                self.assertIn("rdb_changes_since_last_save:2\r", client.call("INFO persistence")[0])
                self.assertEqual(Client().call("INCR a"), [3])

    # ---- Failover ----

    def test_read_only_server_rejects_writes(self):
        client, waiting = start_run("fault any on GET : read-only"), Client()
        client.call("SET a 1", "SCRIPT LOAD 'return 1'")
        waiting.send("BLPOP b 0")
        wait_for_blpop(client)
        self.assertEqual(client.call("GET a"), ["1"])
        self.assertIn("-UNBLOCKED", waiting.read())
        new = Client()
        self.assertEqual(new.call("SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "INCR a"), [[0], 2])
        self.assertEqual(client.call("GET a"), ["1"])
        self.assertIn("-READONLY", client.call("SET a 1")[0])

    def test_lose_write_ignores_commands_without_effect(self):
        """A command that changes no data or is only queued by MULTI is not rolled back, and later commands run without delay."""
        client, start = start_run("fault any on SREM : lose-write"), time.monotonic()
        self.assertEqual(client.call("SREM a b", "INCR c", "GET c"), [0, 1, "1"])
        self.assert_elapsed(start, 0)
        self.assert_transcript("A.1> SREM a b", "  0", "A.1> INCR c", "  1", "A.1> GET c", '  "1"')
        client = start_run("fault any on SADD : lose-write")
        self.assertEqual(client.call("INCR c", "MULTI", "SADD a b", "EXEC", "GET c"), [1, "OK", "QUEUED", [1], "1"])
        self.assert_elapsed(start, 0)

    def test_lost_write_is_invisible_to_other_clients(self):
        """Requests that other clients send before the rollback completes are not executed and get no reply."""
        client, other = start_run("fault any on INCR : lose-write"), Client()
        self.assertEqual(other.call("SET b 1"), ["OK"])
        start = time.monotonic()
        self.assertEqual(client.call("INCR a"), [1])
        self.assertEqual(other.call("GET a"), ["reset"])
        self.assertEqual(client.read(), "reset")
        self.assert_elapsed(start, 0.1)
        self.assertEqual(Client().call("MGET a b"), [[None, "1"]])

    def test_concurrent_request_does_not_persist_lost_write(self):
        client, other = start_run("fault any on slow : lose-write"), Client()
        client.send("EVAL \"-- slow\\nfor i = 1, 1000000 do end return redis.call('INCR', 'a')\" 0")
        other.send("INCR b")
        self.assertEqual([client.read(), client.read()], [1, "reset"])
        self.assertEqual(Client().call("GET a"), [None])

    def test_lose_write_applies_to_blocking_pop(self):
        client, other = start_run("fault any on BLPOP : lose-write"), Client()
        client.send("BLPOP a 0")
        wait_for_blpop(other)
        self.assertEqual(other.call("SET b 1", "GET b"), ["OK", "1"])
        other.send("RPUSH a tea")
        self.assertEqual([client.read(), client.read()], [["a", "tea"], "reset"])
        self.assertEqual([other.read(), other.read()], [1, "reset"])  # RPUSH is acknowledged before the reset
        self.assertEqual(Client().call("EXISTS a", "GET b"), [0, "1"])

    def test_worker_is_killed_when_reply_arrives(self):
        """Neither the test process nor the other worker is killed."""
        test = start_run("fault any on INCR : execute-then kill")
        self.assertEqual(test.call("INCR a"), [1])
        read_end, write_end = os.pipe()
        bystander = os.fork()
        if bystander == 0:
            os.close(write_end)
            Client().call("PING")
            os.read(read_end, 1)
            os._exit(7)
        worker = os.fork()
        if worker == 0:
            time.sleep(0.1)
            Client().call("INCR a")
            os._exit(7)
        self.assertEqual(os.waitpid(worker, 0), (worker, 9))
        os.close(write_end)
        self.assertEqual(os.waitpid(bystander, 0), (bystander, 7 << 8))
        self.assertEqual(test.call("INCR a"), [3])

    def test_hung_connection_never_recovers(self):
        """The client sees no reply and no EOF, even after the server closes its side of the connection."""
        client = start_run("fault any on GET : hang").send("PING", "GET a", "PING")
        client.stream.settimeout(1)
        self.assertEqual(client.read(), "PONG")
        self.assertGreater(Client().call("CLIENT KILL TYPE normal SKIPME yes")[0], 0)
        self.assertEqual(client.call("PING"), ["timeout"])

    # ---- Pub/sub and push messages ----

    def test_pubsub_messages_are_not_treated_as_replies(self):
        """The fault drops the reply to PING, not the pub/sub message that precedes it."""
        client, other = start_run("fault any on PING after 1 : execute-then reset"), Client()
        client.send("SUBSCRIBE a b")
        self.assertEqual([client.read(), client.read()], [["subscribe", "a", 1], ["subscribe", "b", 2]])
        self.assertEqual(client.call("PSUBSCRIBE c*", "UNSUBSCRIBE a"), [["psubscribe", "c*", 3], ["unsubscribe", "a", 2]])
        self.assertEqual(client.call("PING"), [["pong", ""]])
        self.assertEqual(other.call("PUBLISH b tea"), [1])
        self.assertEqual(client.call("PING", ""), [["message", "b", "tea"], "reset"])
        self.assert_transcript(
            "A.1> SUBSCRIBE a b",
            '  ["subscribe", "a", 1]',
            "A.1> PSUBSCRIBE c*",
            '  ["psubscribe", "c*", 3]',
            "A.1> UNSUBSCRIBE a",
            '  ["unsubscribe", "a", 2]',
            "A.1> PING",
            '  ["pong", ""]',
            "A.2> PUBLISH b tea",
            "  1",
            "# Hit by fault any on PING after 1 : execute-then reset",
            "A.1> PING",
            '  lost: ["pong", ""]',
        )

    def test_resp3_pushes_are_not_treated_as_replies(self):
        """The invalidation message arrives while BLPOP is waiting for its reply."""
        client, other = start_run(), Client()
        self.assertEqual(client.call("HELLO 3")[0][:2], ["server", "redis"])
        self.assertEqual(client.call("CLIENT TRACKING on", "GET a"), ["OK", None])
        client.send("BLPOP b 0")
        while len(control("requests")) < 4:
            pass
        self.assertEqual(other.call("SET a 1"), ["OK"])
        self.assertEqual(client.read(), ["invalidate", ["a"]])
        self.assertEqual(other.call("RPUSH b tea"), [1])
        self.assertEqual(client.read(), ["b", "tea"])
        self.assertEqual(control("transcript")[-6:], ["A.1> BLPOP b 0", '  ["b", "tea"]', "A.2> SET a 1", "  +OK", "A.2> RPUSH b tea", "  1"])

    def test_subscribe_error_is_treated_as_reply(self):
        error = "-ERR wrong number of arguments for 'subscribe' command"
        self.assertEqual(start_run().call("SUBSCRIBE", "PING"), [error, "PONG"])
        self.assert_transcript("A.1> SUBSCRIBE", "  " + error, "A.1> PING", "  +PONG")

    # ---- Control port ----

    def test_control_port_lists_write_commands(self):
        client = start_run()
        client.call("GET a", "SET a 1", "set a 2", "EVAL 'return 1' 0", "PING", "MULTI", "INCR a", "EXEC", "none")
        self.assertEqual(control("write-commands"), ["SET", "return-1#e0e1", "INCR", "EXEC"])
        self.assertEqual(control("unsupported"), [])
        client.call("CONFIG SET appendonly yes")
        self.assertRegex(" ".join(control("unsupported")), "^write-lost .*appendonly")
        self.assertEqual(control("jobs"), [])  # only a simulated cluster tracks jobs

    def test_idle_control_connection_does_not_block_others(self):
        idle = Client(control_address)
        self.assertEqual(start_run().call("PING"), ["PONG"])
        self.assertEqual(idle.send("jobs").read(), [])

    def test_nodes_reply_matches_mockd_format(self):
        """The field order matters because the fixtures access the fields by index."""
        self.assertEqual(node[::2], ["name", "id", "host", "port"])

    def test_rejects_simulation_only_step(self):
        self.assertRegex(control("partition A | B"), "^-ERR .*not supported")

    def test_rejects_unsupported_fault(self):
        self.assertRegex(control("new 1 then crash A"), "^-.*not supported.*: crash A;")

    def test_reports_tls_and_redirects_as_errors(self):
        """The control port keeps returning the error until the next run starts."""
        start_run().stream.sendall(b"\x16\x03\x01\x02\x00\x01")
        time.sleep(0.1)
        self.assertRegex(control("requests"), "^-.*TLS")
        client = start_run()

        def nodes_after_error(error):
            self.assertEqual(client.call("EVAL \"return redis.error_reply('%s')\" 0" % error), ["-" + error])
            return control("nodes")

        self.assertEqual(nodes_after_error("OH 127.0.0.1:1"), [node])
        client.call("CLUSTER 127.0.0.1")  # this server has ECHO renamed to CLUSTER
        self.assertIn("CLUSTER redirects", control("nodes"))
        client = start_run()
        for error in "MOVED 1 127.0.0.1:1", "ASK 1 10.0.0.1:1":
            self.assertRegex(nodes_after_error(error), "^-.*return-redis-error-reply#[0-9a-f]{4} redirects")
            client = start_run()


def run_test(name):
    """Runs one test behind its own proxy. Returns the test's output if it fails, or an empty string if it passes."""
    result = subprocess.run([*sys.argv[1:], sys.executable, __file__, "Proxy." + name], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return result.stdout if result.returncode != 0 else ""


if __name__ == "__main__":
    if not shutil.which("redis-server"):
        sys.exit(77)
    if "DISQUE_CONTROL" in os.environ:
        host, port = os.environ["DISQUE_CONTROL"].split(":")
        control_address = host, int(port)
        node = control("nodes")[0]
        server = host, node[7]
        unittest.main(warnings="ignore")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        failures = "".join(pool.map(run_test, unittest.TestLoader().getTestCaseNames(Proxy)))
    sys.exit(failures or 0)
