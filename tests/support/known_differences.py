"""Reads the lists of known differences from Kubernetes, and finds their stale entries.

An entry is a regular expression, which must match a difference when all recordings of its list are replayed. An entry
that ends with ``(?#in NAME)`` must match in the replay of that name instead. ``(?#in no replay)`` marks a rare
difference that no replay of the tests shows. Nothing can tell whether such an entry is still needed.
"""

import re

REPLAY_MARK = re.compile(r"\(\?#in (.+)\)$")
NO_REPLAY = "no replay"


def read_entries(path):
    return [line for line in map(str.strip, path.read_text().splitlines()) if line and not line.startswith("#")]


def list_stale_entries(path, matched, replay=None):
    """Describe the entries that ``replay`` should have matched, and those that it has matched against their mark."""
    problems = []
    for entry in read_entries(path):
        expected_in = (mark := REPLAY_MARK.search(entry)) and mark[1]
        if entry not in matched and expected_in == replay:
            problems.append(f"stale entry of {path.name}, which matches no difference: {entry}")
        elif entry in matched and expected_in == NO_REPLAY and replay is None:
            problems.append(f"stale mark in {path.name}, because a replay shows this difference: {entry}")
    return problems


def report_stale_entries(path, matched):
    """Print the stale entries, and return whether there are any."""
    problems = list_stale_entries(path, matched)
    for problem in problems:
        print(problem)
    return bool(problems)
