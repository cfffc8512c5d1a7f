# SPDX-License-Identifier: MIT
"""Looks for the causes that event logs end with in the events before them. usage: why.py SCN DIR SEEDS, in the source tree

docs/troubleshooting.md must explain the sentences of all scenarios in scenarios/why. The page shows the events that a sentence speaks of: all of them must be
named behind it, and no others. Then it runs a scenario in which much goes wrong, once with each seed. Each job that was delivered twice must have a cause, and the
messages, faults and requests that its sentence names must be in the log."""
import collections
import re
import subprocess
import sys
from pathlib import Path

SCENARIO = """
cluster 4 allow_unfinished=yes
fault any on ACKJOB 5% always optional : close
fault any on GETJOB 3% always optional : execute-then reset
produce A queue=mail count=200 every=100ms retry=3 replicate=2
produce B queue=mail count=200 every=100ms retry=3 replicate=1
produce C queue=mail count=50 every=300ms retry=0 replicate=1
consume B queue=mail work=20ms
consume C queue=mail work=1s
consume D queue=mail work=4s
consume A queue=mail ack=no count=50
chaos for 30s crash=1/10s freeze=1/10s partition=1/10s link=1/5s duration=4s
settle within 5m
wait 5s
"""
FATES = {"lost": "lost", "blocked": "held", "delayed": "late"}


# What a sentence says, and an event that must be shown with it.
CLIENT = r"([A-D]\.[\w-]+)"
SHOWN = [
    (r"(\w+) from (\w) to (\w) was", r"\2->\3 \1 "),
    *((rf"from (\w) to (\w) was {word}", rf"\1->\2 {keyword} #") for word, keyword in FATES.items()),
    (r" reached (\w) only afterward \(", r"\w->\1 (?:late|held) #"),
    (r"(?:\(|, then )((?:partition|hold|drop|link|fault) [^()]*?)(?=\)|, then )", r"fault \d+ begins \1$"),
    (r"\(fault ", r"\S+ fault "),
    (r"\b([A-D]) rejected the request \(-", r"\1\.\S+ < -"),
    (r"\b([A-D])(?:, which)? (?:was|is) frozen", r"\1 frozen$"),
    (r"\b([A-D])(?:, which)? (?:crashed|(?:shut|was|is) down)", r"\1 down"),
    (r"(?<=[:,] )([A-D])(?=,|$)", r"\1 down"),  # all nodes with a replica went down: B, C
    (r"(?:the only replica was on|went down:) ([A-D])", r"\1 job "),
    (r"\b([A-D]) (?:(?:will|would) not queue its replica|(?<=holder . )(?:is|was) frozen)", r"\1 job "),
    (r"([A-D])'s clock was changed", r"\1 skew "),
    (r"\b([A-D]) (?:had |re)?queued (?:it|the job)", r"\1 job \S+ (?:active|queued) .*by "),
    (r"queued on ([A-D])", r"\1 job \S+ (?:active|queued) .*by "),
    ("(?<!before )" + CLIENT + " (?:acknowledged|deleted) the job", r'\1 (?:>|waits with|refused with) "(?:ACKJOB|FASTACK|DELJOB)"'),
    (r"took \S+ s to acknowledge", r'\S+ (?:>|waits with|refused with) "(?:ACKJOB|FASTACK|DELJOB)"'),
    (CLIENT + r" (?:received the job and )?sent (\w+)", r'\1 (?:>|waits with|refused with) "\2"'),
    (CLIENT + " received the job but has not", r"\w job \S+ active by \1 GETJOB"),
    (r"(?:GETJOB \(from|only after) " + CLIENT, r'\1 (?:>|waits with|refused with) "GETJOB"'),
    (r"\(PAUSE [^()]*? by " + CLIENT, r'\1 > "PAUSE"'),
    ("via YOURJOBS(?! only)", "[A-D]=>[A-D] YOURJOBS "),
    ("TTL expired", r"\w job \S+ \w+ by TTL"),
]
SHOWN_OF_NOTES = [
    (r"reply with (\S+) did not", r"\w job \1 \S+ .*by \S+ ADDJOB$"),
    (r"added the job again: (\S+)$", r"\w job \1 \S+ .*by \S+ ADDJOB$"),
    (r"\(fault ", r"\S+ fault "),
    (r"\((fault [^()]*)\)", r"fault \d+ begins \1$"),
    ("^(?!.*added the job again)", r"\S+ (?:< -|failed: )"),
]
# These can be there in any case: what became of the job, and how clients asked for it and acknowledged it.
ALSO = r'\w job |\S+ (?:>|waits with|refused with) "(?:GETJOB|ACKJOB|FASTACK|WORKING)"'


def check_events(log):
    """Returns the sentences with which the log names other events than those that they speak of."""
    at = collections.defaultdict(list)
    wrong = [f"{sentence}\n    has no events" for sentence in re.findall(r" why (?!events)(.*)(?!\n\S+ why events )$", log, re.M)]
    for line in log.split("\n"):
        time, _, event = line.partition(" ")
        at[time].append(event)
    for kind, sentence, shown in re.findall(r" why (duplicate|lost|leftover|note) \S+: (.*)\n\S+ why events (.*?)(?: advice=\S+)?\n", log):
        places = [place.partition("+") for place in shown.split()]
        events = [at[time][int(number or 0)] for time, _, number in places]
        wanted = [re.sub(r"\\(\d)", lambda group: re.escape(found[int(group[1])]), event) for said, event in (SHOWN_OF_NOTES if kind == "note" else SHOWN) for found in re.finditer(said, sentence)]
        missing = [event for event in wanted if not any(re.match(event, other) for other in events)]
        if kind == "duplicate" and sum(re.search(r" active by \S+ GETJOB$", event) is not None for event in events) < 2:
            missing.append("two deliveries")
        if kind == "duplicate" and not any(" queued by " in event for event in events):
            missing.append("how it was queued again")
        others = [event for event in events if not any(re.match(other, event) for other in [*wanted, *([] if kind == "note" else [ALSO])])]
        if missing or others or ("; " not in sentence and len(set(places)) < len(places)):
            wrong.append(f"{kind}: {sentence}\n    lacks {missing}\n    and has {others}")
    return wrong


def check_events_of_scenarios(scn, folder):
    subprocess.run([scn, "run", "--quiet", "--log", folder / "why.log", "scenarios/why"], check=True, stdout=subprocess.DEVNULL)
    logs = (folder / "why.log").read_text().split("\n# ")
    return sum((check_events(log + "\n") for log in logs), []) + check_advice("\n".join(logs))


def check_advice(log):
    """Returns the job diagnoses whose advice topic is missing, or differs from the one that directly follows their quotation in the document."""
    document = Path("docs/troubleshooting.md").read_text()
    source = "".join(path.read_text() for path in Path("mockd/why").glob("*.c"))
    topics = set(re.findall(r"^<!-- advice: (\S+) -->$", document, re.M))
    expected = {quote: topic for quotes, topic in re.findall(r"((?:^(?:> |!\[).*\n\n)+)<!-- advice: (\S+) -->", document, re.M)
                for quote in re.findall("^> (.*)$", quotes, re.M)}
    found = re.findall(r" why (?:duplicate|lost|leftover) \S+: (.*)\n\S+ why events .*?(?: advice=(\S+))?$", log, re.M)
    return [f"{diagnosis}\n    has the advice {topic!r}" for diagnosis, topic in found if topic not in topics or topic != expected.get(diagnosis, topic)] + [
        f"no diagnosis selects the advice {topic!r}" for topic in sorted(topics) if f'"{topic}"' not in source]


def is_fault(log, event, step):
    """True if the log has this event, and it was caused by the fault that this step has begun."""
    return any(f" fault {number} begins {step}\n" in log for number in re.findall(event + r" by fault (\d+)\n", log))


def check_message(log, job, type_, link, fate, cause):
    """A message about the job, between these nodes, was lost or late for this cause."""
    numbers = re.findall(rf" {link} {type_} (?:{re.escape(job)}|D-\S+) #(\d+)\n", log)
    events = [rf" {link} {FATES[fate]} #{number}" for number in numbers]
    if re.search(r" (was down|had no connection to \S+|did not know \S+)$", cause):
        return any(re.search(event + " by (down|closed|unknown)\n", log) for event in events)
    events += [rf" {link} {other} #{number}" for number in numbers for other in FATES.values() if ", then " in cause]
    return all(any(is_fault(log, event, part) for event in events) for part in cause.split(", then "))


def seconds(found):
    return round(float(found[1]) % 1e6, 3)


def took(log, job, worker, duration):
    """True if the client acknowledged the job this long after it got it."""
    got = re.search(rf"^(\S+) \w+ job {job} active by {worker} GETJOB$", log, re.M)
    acks = re.finditer(rf'^(\S+) {worker} > "(?:ACKJOB|FASTACK)"[^\n]*"{job}"', log, re.M)
    return any(abs(seconds(ack) - seconds(got) - float(duration)) < 0.002 for ack in acks)


def told(log, job, node, other):
    """True if the node told the other one when it queued the job for the last time."""
    times = re.findall(rf"^(\S+) {node} job {job} queued by RETRY$", log, re.M)
    return re.search(rf"^{re.escape(times[-1])} {node}->{other} QUEUED {job} ", log, re.M) is not None


def is_true(log, job, sentence):
    """True if the events that the sentence names are in the log. Looks at the cause of the second delivery only."""
    sentence = sentence.split("; then ")[0]
    earlier = log[:[found.start() for found in re.finditer(re.escape(f" job {job} active by ") + r"\S+ GETJOB", log)][1:2][0]]
    asked = re.findall(rf' (\S+) > "(?:ACKJOB|FASTACK)"[^\n]*"{re.escape(job)}"', earlier)
    message = re.search(r"(\w+) from (\w+) to (\w+) was (lost|blocked|delayed) \((.*)\)", sentence)
    refused = re.match(r"(\S+) sent ACKJOB, but \w+ did not execute the request \((.*)\)", sentence)
    if message:
        type_, sender, receiver, fate, cause = message.groups()
        if not check_message(log, job, type_, f"{sender}->{receiver}", fate, cause):
            return False
    if refused:
        return refused[1] in asked and is_fault(earlier, rf" {re.escape(refused[1])} fault close", refused[2])
    if " acknowledged the job, but " in sentence:
        return sentence.split()[0] in asked
    silent = re.match(r"(\w+) queued the job while it was still queued on (\w+), because \1 did not notify \2", sentence)
    if silent:
        return not told(earlier, re.escape(job), *silent.groups())
    slow = re.match(r"(\S+) took (\S+) s to acknowledge the job", sentence)
    if slow:
        return took(log, re.escape(job), re.escape(slow[1]), slow[2])
    if "did not acknowledge the job" in sentence or " before " in sentence:  # the job was queued again
        return not re.search(rf' > "(?:ACKJOB|FASTACK)"[^\n]*"{re.escape(job)}"', earlier[:earlier.rfind(f" job {job} queued by RETRY")])
    return "may predate the log" not in sentence


def check(scn, folder, seed):
    """Returns the jobs without a true cause, and how many were delivered twice."""
    (folder / "why.scn").write_text(SCENARIO)
    subprocess.run([scn, "run", "--quiet", "--seed", str(seed), "--log", folder / "why.log", folder / "why.scn"], check=True)
    log = (folder / "why.log").read_text()
    wrong = check_events(log)
    log, causes = log.partition(" why ")[0], dict(re.findall(r" why duplicate (\S+): (.*)\n", log))
    jobs = re.findall(r" job (\S+) active by \S+ GETJOB\n", log)
    twice = {job for job in jobs if jobs.count(job) > 1}
    return wrong + [f"seed {seed}: {job}: {causes.get(job)}" for job in sorted(twice | causes.keys())
            if job not in causes or job not in twice or not is_true(log, job, causes[job])], len(twice)


def check_page():
    """Returns the sentences that only the page has, and the first ones of scenarios of which the page has none."""
    page = set(re.findall("^> (.*)$", Path("docs/troubleshooting.md").read_text(), re.M))
    scenarios = [[sentence.replace('\\"', '"') for sentence in re.findall(r'^check why \S+ \w+ "(.*)"$', path.read_text(), re.M)]
                 for path in Path("scenarios/why").iterdir()]
    return sorted(page - set(sum(scenarios, []))) + [sentences[0] for sentences in scenarios if not page & set(sentences)]


if __name__ == "__main__":
    results = [check(sys.argv[1], Path(sys.argv[2]), seed) for seed in range(1, int(sys.argv[3]) + 1)]
    wrong = sum((result[0] for result in results), [])
    wrong += check_page() + check_events_of_scenarios(sys.argv[1], Path(sys.argv[2]))
    print(*wrong, f"{sum(result[1] for result in results)} jobs were delivered twice, {len(wrong)} are wrong", sep="\n")
    sys.exit(1 if wrong else 0)
