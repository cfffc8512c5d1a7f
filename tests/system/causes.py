# SPDX-License-Identifier: MIT
"""Judges the sentences that event logs end with. usage: causes.py SCN DIR FIRST COUNT

A cause is what, when taken away, changes the result. This runs small random scenarios with one job, numbered from FIRST. If the job
was delivered twice, lost or left over, the scenario runs again without each fault, with a worker that acknowledges in time, and with
a longer TTL. The sentence must name the faults without which the result is another one, and no others."""
import itertools
import random
import re
import shutil
import subprocess
import sys
from collections import namedtuple
from pathlib import Path

RETRY_S = 5
END_MS = 70000

# `other` and `faults` are pairs: the time in ms at which a line of the scenario runs, and the line. Each fault can be left out. The worker
# `w` acknowledges the job ack_ms after it got it; None: never; TOGETHER: as soon as `v` has got it too. `v` acknowledges it at once.
# `acks` are the times at which they do so, as found in the log of the last run: pairs of ms and worker.
Case = namedtuple("Case", "nodes copies options worker worker_ms ack ack_ms other faults acks", defaults=[()])
TOGETHER = "together"
Result = namedtuple("Result", "kind sentence client got_s")


# ---- Scenarios ----

def make_fault(chance, nodes, worker):
    node = chance.choice(nodes)
    other = chance.choice([name for name in nodes if name != node] or [node])
    time = chance.choice(["100ms", "500ms", "1s", "3s", "8s", "20s"])
    kinds = [f"freeze {node} for {time}", f"crash {node} for {time}", f"crash {node}", f"skew {node} {chance.choice('+-')}{time}",
             f"{node}.admin> PAUSE mail {chance.choice(['in', 'out'])}", "fault any on ACKJOB optional : close", f"fault {worker}.w on GETJOB optional : execute-then reset",
             f"fault any on ACKJOB optional : delay {time}"]
    if node != other:
        kinds += 2 * [f"partition {node} | {other} for {time}", f"partition {node} | {other}", f"hold {node}->{other} only=SETACK",
                      f"drop {node}->{other} SETACK x1 for 9s", f"link {node}->{other} delay={time}",
                      f"link {node}->{other} loss=100% for {time}"]
    return chance.choice(kinds)


def make_case(number):
    chance = random.Random(number)
    nodes = "ABC"[:chance.choice([1, 2, 2, 3])]
    options = f"RETRY {RETRY_S}" + chance.choice(["", "", "", " TTL 12"])
    worker_ms = chance.choice([0, 0, 0, 500, 4000])
    ack_ms = chance.choice([0, 100, 1000, 3000, 4500, 5000, 7000, None, TOGETHER])
    ack = (chance.choice(nodes) if chance.random() < 0.2 else None, chance.choice(["ACKJOB", "ACKJOB", "FASTACK"]))
    times = [0, worker_ms + 10, worker_ms + 10, worker_ms + 400, worker_ms + (ack_ms if isinstance(ack_ms, int) else 0) + 10]
    worker = "A" if chance.random() < 0.7 else chance.choice(nodes)
    faults = {}  # one of a kind for each node, so that a sentence tells which it names
    for _ in range(chance.choice([0, 1, 1, 2, 2, 3])):
        fault = make_fault(chance, nodes, worker)
        faults.setdefault(tuple(fault.split()[:2]), (0 if "on GETJOB" in fault else chance.choice(times), fault))
    other = (chance.choice([worker_ms + 20, 9000, 14000]), chance.choice(nodes))
    return Case(len(nodes), chance.randint(1, len(nodes)), options, worker, worker_ms, ack, ack_ms, other, list(faults.values()))


def write(case):
    """The case as a scenario. It waits for no reply, so its steps run at the same times whatever happens."""
    lines = [f"cluster {case.nodes} allow_unfinished=yes", f"A> ADDJOB mail x 5000 REPLICATE {case.copies} {case.options}", "  $job"]
    steps = [*case.faults, (case.worker_ms, f"{case.worker}.w> GETJOB TIMEOUT 50000 FROM mail"),
             (case.other[0], f"{case.other[1]}.v> GETJOB TIMEOUT 50000 FROM mail")]
    for at, worker in case.acks:
        if worker == "v":
            steps.append((at, f"{case.other[1]}.v> ACKJOB $job"))
            continue
        if any(fault.startswith(f"crash {case.worker}") and begin < at for begin, fault in case.faults):
            steps.append((at, f"{case.worker}.w close"))  # it connects again
        steps.append((at, f"{case.ack[0] or case.worker}.w> {case.ack[1]} $job"))
    now = 0
    for at, line in sorted(steps, key=lambda step: step[0]):
        lines += [f"wait {round((at - now) * 1000)}us".replace("000us", "ms")] if at > now else []
        lines += [line] + (["  later"] if "> " in line else [])
        now = at
    return "\n".join(lines + [f"wait {round((END_MS - now) * 1000)}us".replace("000us", "ms"), ""])


def read(log):
    """What became of the job, and why. The client is the first that received it: its GETJOB was not taken by a fault."""
    states = re.findall(r" (\w+) job D-\S+ (\S+)(?: in \S+)? by (.*)\n", log)
    deliveries = [i for i, (_, state, by) in enumerate(states) if state == "active" and by.endswith(" GETJOB")]
    client = states[deliveries[0]][2] if deliveries else None
    got_s = float(re.search(r"^\d{6}(\S+) .* GETJOB$", log, re.M)[1]) if client else -1
    if client and re.search(re.escape(client.split()[0]) + " fault execute-then", log):
        client = None
    if re.search(r"\d failed ", log):  # a step, such as to freeze a node that is down; it was the last one
        return Result("invalid", "", client, got_s)
    why = re.search(r" why (\w+) D-\S+: (.*)\n", log)
    if why:
        return Result(*why.groups(), client, got_s)
    if deliveries:
        was_queued = any(state == "queued" for _, state, _ in states[deliveries[0]:])
        return Result("again" if len(deliveries) > 1 else "queued again" if was_queued else "once", "", client, got_s)
    was_acked = any(re.search(" (ACKJOB|FASTACK)$", by) for _, _, by in states)
    return Result("acked" if was_acked else "none" if states else "never added", "", client, got_s)


def find_acks(case, log):
    """When the workers acknowledge the job if they get it as this log says."""
    got = {}
    for time, client in re.findall(r"^\d{6}(\S+) \w\.(\w) < (?:\+D|\*1 )", log, re.M):  # client 1 has added the job
        got.setdefault(client, float(time) * 1000)
    acks = [(got["v"], "v")] if "v" in got else []
    if "w" in got and case.ack_ms == TOGETHER:
        acks += [(max(got["v"], got["w"]), "w")] if "v" in got else []
    elif "w" in got and case.ack_ms is not None:
        acks.append((got["w"] + case.ack_ms, "w"))
    return tuple(sorted((round(at - got["1"], 3), worker) for at, worker in acks))


def run_once(scn, folder, cases, seed):
    """Runs all cases in one process, and returns their logs."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for i, case in enumerate(cases):
        (folder / f"{i:06}.scn").write_text(write(case))
    subprocess.run([scn, "run", "--quiet", "--seed", str(seed), "--log", folder / "log", folder], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    logs = (folder / "log").read_text(errors="replace").split("# " + str(folder))[1:]
    assert len(logs) == len(cases), f"{len(logs)} logs of {len(cases)} scenarios"
    return logs


def run(scn, folder, cases, seed=1):
    """Returns the results of all cases, and the cases as they were run in the end: when each worker reacts to what it gets. An acknowledgement
    changes only what happens after it, so each run has one more that is right."""
    cases, logs = list(cases), [None] * len(cases)
    again = range(len(cases))
    while again:
        for i, log in zip(again, run_once(scn, folder, [cases[i] for i in again], seed)):
            logs[i] = log
        acks = {i: find_acks(cases[i], logs[i]) for i in again}
        again = [i for i in again if acks[i] != cases[i].acks]
        for i in again:
            cases[i] = cases[i]._replace(acks=acks[i])
    return [read(log) for log in logs], cases


# ---- Sentences ----

def is_named(fault, sentence):
    """True if the sentence names the fault: its step, or what it does to a node."""
    words = {"freeze": "was frozen|is frozen", "skew": "'s clock was changed"}
    verb, node = fault.split()[:2]
    if fault in sentence or " by ".join(reversed(fault.split("> "))) in sentence:
        return True
    if verb == "crash":
        return re.search(rf"\b{node}(, which)? (crashed|(was|is) down)|went down: .*\b{node}\b", sentence) is not None
    return verb in words and re.search(rf"\b{node} ?({words[verb]})", sentence) is not None


WORKER = "a worker in time"  # at the node where the job was added
TTL = "a longer TTL"


def variants(case):
    """What can be taken away: sets of faults, the slowness of the worker, and the TTL. Each comes with the case without it."""
    things = [*range(len(case.faults)), WORKER] + ([TTL] if "TTL" in case.options else [])
    in_time = {"worker": "A", "ack_ms": max(0, RETRY_S * 900 - case.worker_ms), "ack": (None, case.ack[1])}
    for size in (1, 2, 3):
        for out in itertools.combinations(things, size):
            faults = [fault for i, fault in enumerate(case.faults) if i not in out]
            if WORKER in out:  # its fault goes with it
                faults = [(at, fault.replace(f"fault {case.worker}.w", "fault A.w")) for at, fault in faults]
            options = case.options.split(" TTL")[0] if TTL in out else case.options
            yield set(out), case._replace(faults=faults, options=options, **(in_time if WORKER in out else {}))


def is_better(result, other, good):
    """True if the other result is better. It tells nothing if only another client was quicker."""
    if result.client not in (None, other.client):
        return False
    if result.kind == "duplicate":  # without a client, a fault took the reply from `w`
        return other.kind in good and (result.client is not None or other.client is None or ".w " in other.client)
    if other.client != result.client:
        return True
    return other.kind in ("once", "queued again", "again", "duplicate") or (result.kind, other.kind) == ("lost", "leftover")


def find_needed(case, result, others, good):
    """The smallest sets of things without which the result is better; the things that a sentence must name: without one, the result is better
    though the job was delivered as before; and those that tell nothing, as without one another client gets the job first."""
    better = {frozenset(out): other for (out, _), other in zip(variants(case), others) if is_better(result, other, good)}
    smallest = [out for out in better if not any(less < out for less in better)]
    unknown = {i for (out, _), other in zip(variants(case), others) if len(out) == 1 and result.client not in (None, other.client) for i in out}
    return smallest, {i for out in smallest if len(out) == 1 and abs(better[out].got_s - result.got_s) < 0.01 for i in out}, unknown


def is_idle(result, other):
    """True if without a fault nothing is different, and nothing takes its place in the sentence."""
    clauses, others = (set(re.split("[:;,] (?:and |but |then |so )?", sentence.replace("requeued it", "requeued the job"))) for sentence in (result.sentence, other.sentence))
    return other.kind == result.kind and others <= clauses


def judge(case, result, runs):
    """Returns what the sentence should have named, or None if it is right. `runs` are the results of the variants with some seeds: what is
    needed with one of the first three can be named, and must be if it is with each. Else chance would decide: it makes retry times
    longer or shorter, so without a fault another node may be the first to queue the job."""
    named = {i for i, (_, fault) in enumerate(case.faults) if is_named(fault, result.sentence)}
    if re.search("took .* to acknowledge|did not acknowledge", result.sentence):
        named.add(WORKER)
    if "TTL expired" in result.sentence:
        named.add(TTL)
    idle = [case.faults[i][1] for i in named - {WORKER, TTL} if all(is_idle(result, others[i]) for others in runs)]
    if idle:
        return "not " + idle[0]
    # A job that is queued again, but that nobody gets from there, came once too. Then the worker can still have been too slow.
    strict, needed = ([find_needed(case, result, others, good) for others in runs] for good in (["once"], ["once", "queued again"]))
    if not needed[0][0] or (not strict[0][0] and named == {WORKER}):
        return None
    for found in (strict, needed):
        must = set.intersection(*(alone for _, alone, _ in found))
        can = set().union(*(out for outs, _, unknown in found[:3] for out in [*outs, unknown]))
        if "has not acknowledged" in result.sentence:  # which is true in any case
            must -= {WORKER}
        if must - {WORKER} <= named <= can and (named or not must):
            return None
    return " or ".join(" and ".join(case.faults[i][1] if isinstance(i, int) else i for i in out) for out in needed[0][0])


def try_variants(scn, folder, cases, seed):
    """The results of the variants of each case."""
    trials = [[other for _, other in variants(case)] for case in cases]
    results = iter(run(scn, folder, sum(trials, []), seed)[0])
    return [list(itertools.islice(results, len(trial))) for trial in trials]


def find_wrong(scn, folder, numbers):
    """Returns how many of these scenarios end with a sentence, and the false ones: tuples of number, result, case and what was needed."""
    results, cases = run(scn, folder, [make_case(number) for number in numbers])
    told = [told for told in zip(numbers, results, cases) if told[1].kind in ("duplicate", "lost", "leftover", "again", "none")]
    runs = [[] for _ in told]
    wrong = range(len(told))
    for seed in range(1, 13):
        for i, others in zip(wrong, try_variants(scn, folder, [told[i][2] for i in wrong], seed)):
            runs[i].append(others)
        verdicts = {i: "a sentence" if told[i][1].kind in ("again", "none") else judge(told[i][2], told[i][1], runs[i]) for i in wrong}
        wrong = [i for i in wrong if verdicts[i]]
    return len(told), [(*told[i], verdicts[i]) for i in wrong]


def main(scn, folder, first, count):
    total, wrong = 0, []
    for begin in range(first, first + count, 500):
        told, false = find_wrong(scn, folder, range(begin, min(begin + 500, first + count)))
        total += told
        wrong += false
    for number, result, case, needed in wrong:
        print(f"-- {number}: {result.kind}: {result.sentence}\n   needed: {needed}\n{write(case)}")
    print(f"{total} sentences, {len(wrong)} are false")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], Path(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4])))
