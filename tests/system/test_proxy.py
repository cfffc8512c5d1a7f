"""What the proxy of `scn sweep --spawn` does with the connections of a test. Most of the time they wait, so several run at a time,
each behind a proxy of its own. usage: test_proxy.py BEHIND_PROXY SPAWN; see tests/support/behind_proxy.c"""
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
    """A connection to the server, or to the control port of the proxy."""

    def __init__(self, address=None):
        self.stream = socket.create_connection(address or server, timeout=8)
        self.lines = self.stream.makefile("rb")

    def send(self, *requests):
        """Sends them at once."""
        self.stream.sendall(b"".join(request.encode() + b"\r\n" for request in requests))
        return self

    def read(self):
        """Returns the next reply, or what has become of the connection."""
        try:
            line = self.lines.readline()
        except ConnectionResetError:
            return "reset"
        except TimeoutError:
            return "silence"
        kind, text = line[:1], line[1:-2].decode()
        if line[-2:] != b"\r\n":
            return line.decode() + "closed"
        if kind == b"$":
            return None if text == "-1" else self.lines.read(int(text) + 2)[:-2].decode()
        if kind in b"*>%":
            return [self.read() for _ in range(int(text) * (2 if kind == b"%" else 1))]
        if kind == b"_":
            return None
        return int(text) if kind == b":" else kind.decode().replace("+", "") + text

    def ask(self, *requests):
        """Returns the replies, the last of which also may be the end of the connection."""
        self.send(*requests)
        return [self.read() for _ in requests]


def control(question):
    client = Client(control_address)
    client.stream.sendall(b"*1\r\n$%d\r\n%s\r\n" % (len(question), question.encode()))
    return client.read()


def connects():
    try:
        Client()
        return True
    except ConnectionRefusedError:
        return False


def connect_again():
    """Connects as soon as that is possible."""
    for _ in range(100):
        if connects():
            return Client()
        time.sleep(0.1)
    raise AssertionError("nobody can connect any more")


def wait_for_blpop(client):
    """Asks until another client waits for a job."""
    while "blocked_clients:1" not in client.ask("INFO clients")[0]:
        pass


def begin(fault=""):
    """Begins another run, with this fault, and returns a first client."""
    assert control("new 1 then " + fault if fault else "new 1") == "OK"
    return Client()


class Proxy(unittest.TestCase):
    maxDiff = None

    def assert_talk(self, *lines):
        """All that was said in this run, however long it took."""
        self.assertEqual([line for line in control("transcript") if not line.startswith("# after ")], list(lines))

    def assert_soon(self, since, seconds):
        """So many seconds have passed, and not many more, even if the machine is busy."""
        self.assertGreaterEqual(time.monotonic() - since, seconds - 0.02)
        self.assertLess(time.monotonic() - since, seconds + 3)

    def assert_requests(self, field, expected):
        """This field of each request, as the sweep gets them."""
        self.assertEqual([dict(zip(*[iter(request)] * 2))[field] for request in control("requests")], expected)

    def test_each_fault_strikes_the_command_that_it_names(self):
        """Three requests are sent at once. What comes back, when the last of it comes, which keys are there then, and what was said."""
        readonly = "-READONLY You can't write against a read only replica."
        oom = "-OOM command not allowed when used memory > 'maxmemory'."
        for fault, replies, end, data, said in [
            ("hang", ["OK", "silence"], 1, ["1", None, None], "no reply"),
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
                client, since = begin(step), time.monotonic()
                client.stream.settimeout(1 if fault == "hang" else 8)
                client.send("SET a 1", "INCR b", "SET c 1")
                self.assertEqual([client.read() for _ in replies], replies)
                self.assert_soon(since, end)
                self.assertEqual(connect_again().ask("MGET a b c"), [data])
                self.assertEqual(control("transcript")[:5], ["A.1> SET a 1", "  +OK", "# Hit by " + step, "A.1> INCR b", "  " + said])

    def test_a_fault_strikes_once(self):
        client = begin("fault any on INCR after 1 : execute-then reset")
        self.assertEqual(client.ask("INCR a", "INCR a"), [1, "reset"])
        self.assertEqual(Client().ask("INCR a", "INCR a"), [3, 4])
        self.assert_requests("is-chosen", [0, 1, 0, 0])

    def test_a_lost_reply_had_something_in_it(self):
        """A worker that asks again and again loses a job, not the answer that there is none."""
        for fault, replies in [("execute-then reset", ["reset"]), ("truncate 3", ["*2\rclosed"]), ("late", [["a", "tea"]])]:
            with self.subTest(fault=fault):
                client, other = begin("fault any on BLPOP:a : " + fault), Client()
                self.assertEqual(client.ask("BLPOP b 0.01", "BLPOP a 0.01"), [[], []])
                self.assertEqual(other.ask("RPUSH a tea"), [1])
                self.assertEqual(client.ask("BLPOP a 0.01"), replies)
                self.assert_requests("is-chosen", [0, 0, 0, 1])

    # ---- Without a fault ----

    def test_the_server_answers_as_without_the_proxy(self):
        client = begin()
        self.assertEqual(client.ask("SET a 1", "INCR a", "GET none"), ["OK", 2, None])
        client.stream.sendall(b"\r\n*0\r\nPING\r\n")
        self.assertEqual(client.read(), "PONG")
        self.assert_talk("A.1> SET a 1", "  +OK", "A.1> INCR a", "  2", "A.1> GET none", "  nil", "A.1> PING", "  +PONG")
        since = time.monotonic()
        self.assertEqual(client.ask("QUIT", ""), ["OK", "closed"])
        self.assert_soon(since, 0)
        client = Client()
        client.stream.sendall(b"PING\r\n*1\r\n%3\r\nfoo\r\n")
        self.assertEqual([client.read() for _ in range(3)], ["PONG", "-ERR Protocol error: expected '$', got '%'", "closed"])
        client = Client().send("PING")
        client.stream.shutdown(socket.SHUT_WR)  # who has sent everything may still read
        self.assertEqual([client.read(), client.read()], ["PONG", "closed"])
        self.assert_soon(since, 0)

    def test_each_run_has_a_new_server_and_counts_its_clients(self):
        for _ in range(2):
            first, second = begin(), Client()
            self.assertEqual(first.ask("INCR a"), [1])
            self.assertEqual(second.ask("INCR a"), [2])
            if os.fork() == 0:
                Client().ask("INCR a")
                os._exit(0)
            os.wait()
            self.assertEqual(Client().ask("INCR a"), [4])
            self.assert_talk("A.1> INCR a", "  1", "A.2> INCR a", "  2", "A.3> INCR a", "  3", "A.4> INCR a", "  4")
            self.assert_requests("conn", [1, 2, 3, 4])
            self.assert_requests("opened-after", [0, 0, 2, 3])
            self.assert_requests("process", [0, 0, 1, 0])
            self.assert_requests("depth", [0, 0, 1, 0])

    def test_nothing_of_a_server_is_left(self):
        processes, folders = [], []
        for fault in "read-only", "restart", "":
            client = begin(fault and "fault any on PING : " + fault)
            for at in client, Client():
                if fault == "read-only" or at != client:
                    processes.append(int(at.ask("EVAL \"return redis.call('INFO', 'server'):match('process_id:(%d+)')\" 0")[0]))
                folders.append(at.ask("CONFIG GET dir")[0][1])
                client.send("PING")
                if fault == "read-only":
                    client.read()
        begin()
        for process in processes:
            self.assertRaises(ProcessLookupError, os.kill, process, 0)
        self.assertEqual([folder for folder in folders if os.path.exists(folder)], [])

    def test_many_clients_can_connect(self):
        begin("fault any on NOBODY : close")
        resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
        clients = [Client() for _ in range(60)]
        self.assertEqual([client.ask("PING") for client in clients], [["PONG"]] * 60)

    def test_a_server_may_print_much(self):
        """Also the one that a failover has left."""
        chatter = "EVAL \"for i = 1, 80 do redis.log(redis.LOG_WARNING, string.rep('x', 1000)) end return 1\" 0"
        client = begin("fault any on PING : read-only")
        self.assertEqual([client.ask(request)[0] for request in (chatter, "PING", chatter)], [1, "PONG", 1])

    def test_a_reply_is_complete_before_the_connection_ends(self):
        """The client reads slowly, so the server has sent all of it, and closed its connection, long before."""
        client, other, size, got = begin(), Client(), 5000000, b""
        client.stream.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        client.send("SETRANGE a %d ." % (size - 1), "GET a", "QUIT")
        while not got.endswith(b".\r\n+OK\r\n"):
            got += client.stream.recv(200000) or self.fail("the connection ended after %d bytes" % len(got))
            other.ask("PING")
        self.assertEqual(len(got), len(":%d..$%d....+OK.." % (size, size)) + size)
        self.assertEqual(client.read(), "closed")

    # ---- When ----

    def test_lost_reply_resets_connection_promptly(self):
        """The reset is due after 0.1 s. If it is much later, clients with a short timeout see a timeout instead."""

        def reset_delay():
            client, since = begin("fault any on INCR : execute-then reset"), time.monotonic()
            self.assertEqual(client.ask("INCR a"), ["reset"])
            return time.monotonic() - since

        self.assertTrue(any(reset_delay() < 0.5 for _ in range(5)), "all five resets took at least 0.5 s")

    def test_replies_are_forwarded_without_stalling(self):
        """Machine load delays some replies, but a stall in the proxy delays all of them."""
        client, round_trips = begin(), []
        for _ in range(30):
            since = time.monotonic()
            self.assertEqual(client.ask("PING"), ["PONG"])
            round_trips.append(time.monotonic() - since)
        self.assertLess(statistics.median(round_trips), 0.05)

    def test_a_late_reply_comes_with_that_to_a_later_request(self):
        """If that is sent 0.13 seconds after the reply was due, or later. Else it is one that was sent without waiting."""
        for pause, end in (0.01, 5), (0.5, 0.5):
            client, since = begin("fault any on INCR : late"), time.monotonic()
            client.send("INCR a")
            time.sleep(pause)
            self.assertEqual(client.ask("GET a", "INCR a"), [1, "1"])
            self.assertEqual(client.read(), 2)
            self.assert_soon(since, end)
            self.assertEqual(client.ask("INCR a", "QUIT", ""), [3, "OK", "closed"])
            self.assert_soon(since, end)

    def test_a_connection_does_not_break_while_another_one_is_busy(self):
        """For a second. Who is busy when the server restarts is told what it has done."""
        for fault in "close", "restart":
            client, other = begin("fault any on GET : " + fault), Client()
            time.sleep(1.1)
            since = asked = time.monotonic()
            count = pause = 0
            client.send("GET a")
            while not select.select([client.stream], [], [], 0)[0]:
                told = other.ask("INCR b")[0]
                count = count if told == "reset" else told
                pause, asked = max(pause, time.monotonic() - asked), time.monotonic()
            if pause < 0.09:  # else this machine is so busy that the other one was silent too
                self.assert_soon(since, 1)
            self.assertEqual(connect_again().ask("GET b"), [str(count)])

    def test_a_server_that_restarts_is_down_for_a_while(self):
        client, idle = begin("fault any on INCR : restart"), Client()
        sha1 = client.ask("SCRIPT LOAD 'return 1'")[0]
        self.assertEqual(client.ask("INCR a"), ["reset"])
        since = time.monotonic()
        self.assertEqual(idle.read(), "reset")
        self.assert_soon(since, 0)
        time.sleep(0.5)
        self.assertFalse(connects())
        client = connect_again()
        self.assert_soon(since, 1.3)
        self.assertEqual(client.ask("SCRIPT EXISTS " + sha1, "GET a"), [[0], "1"])

    def test_an_outage_lasts_as_long_as_the_step_says(self):
        client = begin("fault any on INCR : restart for 300ms")
        self.assertEqual(client.ask("INCR a"), ["reset"])
        since = time.monotonic()
        self.assertFalse(connects())
        self.assertEqual(connect_again().ask("GET a"), ["1"])
        self.assert_soon(since, 0.3)
        self.assertEqual(begin("fault any on SET : refuse A for 10s").ask("SET a 1"), ["OK"])
        control("advance 9s")
        self.assertFalse(connects())
        control("advance 1s")
        self.assertTrue(connects())

    def test_who_connects_can_be_ignored(self):
        """Linux tries again after a second."""
        client, since = begin("fault any on SET : ignore A for 500ms"), time.monotonic()
        self.assertEqual(client.ask("SET a 1"), ["OK"])
        with self.assertRaises(TimeoutError):
            socket.create_connection(server, timeout=0.1)
        self.assertEqual(Client().ask("GET a"), ["1"])
        self.assert_soon(since, 0.5)

    def test_a_slow_server_delays_each_reply(self):
        """`x2` is the next two, `always` all, also of a client that has just connected."""
        for step, slow in ("fault any x2 : delay 200ms", [True, True, False]), ("fault any always : delay 200ms", [True] * 3):
            client, times = begin(step), [time.monotonic()]
            for _ in slow:
                self.assertEqual(client.ask("PING"), ["PONG"])
                times.append(time.monotonic())
            self.assertEqual([end - start >= 0.2 for start, end in zip(times, times[1:])], slow)

    def test_delayed_reply_is_delivered_after_server_closes(self):
        client = begin("fault any always : delay 200ms")
        self.assertEqual(client.ask("QUIT", ""), ["OK", "closed"])

    def test_a_full_server_gets_memory_again(self):
        client, since = begin("fault any on SET : oom"), time.monotonic()
        self.assertIn("-OOM", client.ask("SET a 1")[0])
        self.assertEqual(client.ask("CONFIG GET maxmemory", "CONFIG GET maxmemory-policy"), [["maxmemory", "1"], ["maxmemory-policy", "noeviction"]])
        while "-OOM" in client.ask("SET a 1")[0]:
            time.sleep(0.1)
        self.assert_soon(since, 1.3)
        self.assertEqual(client.ask("SET a 1"), ["OK"])

    def test_connections_are_refused_until_time_has_passed(self):
        """`advance` tells the proxy that it has. Who has connected before is served."""
        for step in "fault any on SET : refuse A for 1300ms", "refuse A for 1300ms":
            if step.startswith("fault"):
                client = begin(step)
                self.assertEqual(client.ask("PING", "SET a 1"), ["PONG", "OK"])
            else:
                self.assertEqual(control("new 1 then " + step), "OK")
            self.assertFalse(connects())
            self.assertEqual(control("advance 1299ms"), "OK")
            self.assertFalse(connects())
            self.assertEqual(control("advance 1ms"), "OK")
            self.assertTrue(connects())

    def test_a_fault_ends_with_its_run(self):
        """Whatever it has left undone does not happen in the next one: the server is to restart, is down, has no memory, or saves its data
        before each request."""
        for fault, request, pause in [
            ("restart", "INCR a", 0.05),
            ("restart", "INCR a", 0.5),
            ("oom", "INCR a", 0),
            ("lose-write", "BLPOP a 0", 0.5),
        ]:
            with self.subTest(fault=fault, pause=pause):
                begin("fault any on %s : %s" % (request.split()[0], fault)).send(request)
                time.sleep(pause)
                client = begin()
                self.assertEqual(client.ask("CONFIG SET maxmemory 50mb", "SET a 1"), ["OK", "OK"])
                time.sleep(1.5)
                self.assertEqual(client.ask("INCR a", "CONFIG GET maxmemory"), [2, ["maxmemory", "52428800"]])
                self.assertIn("rdb_changes_since_last_save:2\r", client.ask("INFO persistence")[0])
                self.assertEqual(Client().ask("INCR a"), [3])

    # ---- After a failover ----

    def test_a_demoted_server_can_only_read(self):
        client, waiting = begin("fault any on GET : read-only"), Client()
        client.ask("SET a 1", "SCRIPT LOAD 'return 1'")
        waiting.send("BLPOP b 0")
        wait_for_blpop(client)
        self.assertEqual(client.ask("GET a"), ["1"])
        self.assertIn("-UNBLOCKED", waiting.read())
        new = Client()
        self.assertEqual(new.ask("SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "INCR a"), [[0], 2])
        self.assertEqual(client.ask("GET a"), ["1"])
        self.assertIn("-READONLY", client.ask("SET a 1")[0])

    def test_only_what_has_changed_is_forgotten(self):
        """Nothing is, if a command has changed nothing, or is queued. What comes behind it then takes effect at once."""
        client, since = begin("fault any on SREM : lose-write"), time.monotonic()
        self.assertEqual(client.ask("SREM a b", "INCR c", "GET c"), [0, 1, "1"])
        self.assert_soon(since, 0)
        self.assert_talk("A.1> SREM a b", "  0", "A.1> INCR c", "  1", "A.1> GET c", '  "1"')
        client = begin("fault any on SADD : lose-write")
        self.assertEqual(client.ask("INCR c", "MULTI", "SADD a b", "EXEC", "GET c"), [1, "OK", "QUEUED", [1], "1"])
        self.assert_soon(since, 0)

    def test_others_see_nothing_that_is_forgotten(self):
        """What they send before the server comes back without it is not answered, and has no effect."""
        client, other = begin("fault any on INCR : lose-write"), Client()
        self.assertEqual(other.ask("SET b 1"), ["OK"])
        since = time.monotonic()
        self.assertEqual(client.ask("INCR a"), [1])
        self.assertEqual(other.ask("GET a"), ["reset"])
        self.assertEqual(client.read(), "reset")
        self.assert_soon(since, 0.1)
        self.assertEqual(Client().ask("MGET a b"), [[None, "1"]])

    def test_who_sends_something_before_the_reply_does_not_save_what_is_forgotten(self):
        client, other = begin("fault any on slow : lose-write"), Client()
        client.send("EVAL \"-- slow\\nfor i = 1, 1000000 do end return redis.call('INCR', 'a')\" 0")
        other.send("INCR b")
        self.assertEqual([client.read(), client.read()], [1, "reset"])
        self.assertEqual(Client().ask("GET a"), [None])

    def test_what_a_client_has_waited_for_is_forgotten(self):
        client, other = begin("fault any on BLPOP : lose-write"), Client()
        client.send("BLPOP a 0")
        wait_for_blpop(other)
        self.assertEqual(other.ask("SET b 1", "GET b"), ["OK", "1"])
        other.send("RPUSH a tea")
        self.assertEqual([client.read(), client.read()], [["a", "tea"], "reset"])
        self.assertEqual([other.read(), other.read()], [1, "reset"])  # it knows nothing of the loss
        self.assertEqual(Client().ask("EXISTS a", "GET b"), [0, "1"])

    def test_a_worker_is_killed_when_its_reply_comes(self):
        """The test is not, nor is another worker."""
        test = begin("fault any on INCR : execute-then kill")
        self.assertEqual(test.ask("INCR a"), [1])
        ready, go = os.pipe()
        bystander = os.fork()
        if bystander == 0:
            os.close(go)
            Client().ask("PING")
            os.read(ready, 1)
            os._exit(7)
        worker = os.fork()
        if worker == 0:
            time.sleep(0.1)
            Client().ask("INCR a")
            os._exit(7)
        self.assertEqual(os.waitpid(worker, 0), (worker, 9))
        os.close(go)
        self.assertEqual(os.waitpid(bystander, 0), (bystander, 7 << 8))
        self.assertEqual(test.ask("INCR a"), [3])

    def test_a_connection_that_is_silent_stays_so(self):
        """Even if the server closes it."""
        client = begin("fault any on GET : hang").send("PING", "GET a", "PING")
        client.stream.settimeout(1)
        self.assertEqual(client.read(), "PONG")
        self.assertGreater(Client().ask("CLIENT KILL TYPE normal SKIPME yes")[0], 0)
        self.assertEqual(client.ask("PING"), ["silence"])

    # ---- Replies and messages ----

    def test_messages_are_no_replies(self):
        """The reply to PING is lost, not what comes before it."""
        client, other = begin("fault any on PING after 1 : execute-then reset"), Client()
        client.send("SUBSCRIBE a b")
        self.assertEqual([client.read(), client.read()], [["subscribe", "a", 1], ["subscribe", "b", 2]])
        self.assertEqual(client.ask("PSUBSCRIBE c*", "UNSUBSCRIBE a"), [["psubscribe", "c*", 3], ["unsubscribe", "a", 2]])
        self.assertEqual(client.ask("PING"), [["pong", ""]])
        self.assertEqual(other.ask("PUBLISH b tea"), [1])
        self.assertEqual(client.ask("PING", ""), [["message", "b", "tea"], "reset"])
        self.assert_talk(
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

    def test_messages_of_version_3_are_no_replies(self):
        """This one comes while a request waits for its reply."""
        client, other = begin(), Client()
        self.assertEqual(client.ask("HELLO 3")[0][:2], ["server", "redis"])
        self.assertEqual(client.ask("CLIENT TRACKING on", "GET a"), ["OK", None])
        client.send("BLPOP b 0")
        while len(control("requests")) < 4:
            pass
        self.assertEqual(other.ask("SET a 1"), ["OK"])
        self.assertEqual(client.read(), ["invalidate", ["a"]])
        self.assertEqual(other.ask("RPUSH b tea"), [1])
        self.assertEqual(client.read(), ["b", "tea"])
        self.assertEqual(control("transcript")[-6:], ["A.1> BLPOP b 0", '  ["b", "tea"]', "A.2> SET a 1", "  +OK", "A.2> RPUSH b tea", "  1"])

    def test_an_error_is_a_reply_to_subscribe(self):
        error = "-ERR wrong number of arguments for 'subscribe' command"
        self.assertEqual(begin().ask("SUBSCRIBE", "PING"), [error, "PONG"])
        self.assert_talk("A.1> SUBSCRIBE", "  " + error, "A.1> PING", "  +PONG")

    # ---- Questions of the sweep ----

    def test_the_sweep_asks_which_commands_write(self):
        client = begin()
        client.ask("GET a", "SET a 1", "set a 2", "EVAL 'return 1' 0", "PING", "MULTI", "INCR a", "EXEC", "none")
        self.assertEqual(control("write-commands"), ["SET", "return-1#e0e1", "INCR", "EXEC"])
        self.assertEqual(control("unsupported"), [])
        client.ask("CONFIG SET appendonly yes")
        self.assertRegex(" ".join(control("unsupported")), "^write-lost .*appendonly")
        self.assertEqual(control("jobs"), [])  # only a simulated cluster knows

    def test_who_connects_to_the_control_port_and_is_silent_disturbs_nobody(self):
        silent = Client(control_address)
        self.assertEqual(begin().ask("PING"), ["PONG"])
        self.assertEqual(silent.send("jobs").read(), [])

    def test_the_nodes_are_described_as_by_mockd(self):
        """Fixtures take the fields by their position."""
        self.assertEqual(node[::2], ["name", "id", "host", "port"])

    def test_what_only_a_simulated_cluster_can_do_is_an_error(self):
        self.assertRegex(control("partition A | B"), "^-ERR .*not supported")

    def test_a_fault_that_no_real_server_has_is_an_error(self):
        self.assertRegex(control("new 1 then crash A"), "^-.*not supported.*: crash A;")

    def test_a_test_that_cannot_be_swept_is_an_error(self):
        """Until the next run."""
        begin().stream.sendall(b"\x16\x03\x01\x02\x00\x01")
        time.sleep(0.1)
        self.assertRegex(control("requests"), "^-.*TLS")
        client = begin()

        def fail(error):
            self.assertEqual(client.ask("EVAL \"return redis.error_reply('%s')\" 0" % error), ["-" + error])
            return control("nodes")

        self.assertEqual(fail("OH 127.0.0.1:1"), [node])
        client.ask("CLUSTER 127.0.0.1")  # as the server of this test has renamed ECHO
        self.assertIn("CLUSTER redirects", control("nodes"))
        client = begin()
        for error in "MOVED 1 127.0.0.1:1", "ASK 1 10.0.0.1:1":
            self.assertRegex(fail(error), "^-.*return-redis-error-reply#[0-9a-f]{4} redirects")
            client = begin()


def run(name):
    """Runs a test of this file. Returns what it says if it fails."""
    run = subprocess.run([*sys.argv[1:], sys.executable, __file__, "Proxy." + name], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return run.stdout if run.returncode != 0 else ""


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
        failures = "".join(pool.map(run, unittest.TestLoader().getTestCaseNames(Proxy)))
    sys.exit(failures or 0)
