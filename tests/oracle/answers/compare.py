"""Play all cases on Podium and compare the outcomes with the recording: ``python -m tests.oracle.answers.compare``.

With the paths of kube-apiserver and etcd, the real server is recorded instead.
"""

import argparse
import json
import lzma
import re
import sys
import tempfile
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import NamedTuple
from unittest import mock

from orchestrator.apiserver.authentication import issuer
from tests.oracle.access.connection import Connection
from tests.oracle.answers import tokens, webhooks
from tests.oracle.answers.services import Session, run_services
from tests.oracle.podium import serve_podium
from tests.oracle.record import run_kubernetes
from tests.support.known_differences import read_entries, report_stale_entries

HERE = Path(__file__).parent
RECORDING, KNOWN = HERE / "recording.json.xz", HERE / "known.txt"


class Result(NamedTuple):
    case: str
    kubernetes: dict
    podium: dict

    def __str__(self):
        theirs, ours = self.kubernetes, self.podium
        keys = [key for key in theirs | ours if theirs.get(key) != ours.get(key)]
        return f"{self.case}: " + "; ".join(f"{key} {theirs.get(key)} -> {ours.get(key)}" for key in keys)

    @property
    def is_hole(self):
        """Whether Podium admitted what Kubernetes refused."""
        return self.podium["code"] < 300 <= self.kubernetes["code"]

    def find_known_entry(self):
        """The entry of ``known.txt`` that permits the difference. None permits a hole."""
        entries = () if self.is_hole else read_entries(KNOWN)
        return next((entry for entry in entries if re.fullmatch(entry, str(self))), None)


def play_cases(start_server, is_selected):
    """The outcomes of the selected cases. ``start_server`` takes a folder and the flags."""
    cases = [*webhooks.iter_cases(), *tokens.iter_cases()]
    assert len(dict(cases)) == len(cases), "two cases have the same name"
    with tempfile.TemporaryDirectory() as name, run_services(directory := Path(name)) as services:
        flags = webhooks.write_settings(directory, services) | tokens.write_settings(directory, services)
        with start_server(directory, flags) as server, closing(Connection(server.url)) as connection:
            session, outcomes = Session(connection, services), {}
            webhooks.populate(session)
            session.take_reviews()
            for case, play in cases:
                session.count += 1
                if is_selected(case):
                    outcomes[case] = play(session) | {"reviews": session.take_reviews()}
            return outcomes


def record_kubernetes(apiserver, etcd):
    def start_server(directory, flags):
        words = [f"--{name}={value}" for name, value in flags.items()]
        return run_kubernetes(apiserver, etcd, [*words, "--watch-cache=false"])

    outcomes = play_cases(start_server, lambda case: True)
    RECORDING.write_bytes(lzma.compress(json.dumps(outcomes, indent=0).encode()))
    print(f"{len(outcomes):,} cases recorded")


def replay_on_podium(is_selected):
    recording = json.loads(lzma.decompress(RECORDING.read_bytes()))
    with mock.patch.object(issuer, "REFRESH_SECONDS", 0.0):
        outcomes = play_cases(lambda directory, flags: serve_podium(directory, flags=flags), is_selected)
    return [Result(case, recording[case], outcome) for case, outcome in outcomes.items()]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--apiserver")
    parser.add_argument("--etcd")
    parser.add_argument("--only", type=re.compile, default="", help="a regular expression for the names of cases")
    options = parser.parse_args()
    if options.apiserver:
        record_kubernetes(options.apiserver, options.etcd)
        return 0
    totals, matched = Counter(), set()
    for result in replay_on_podium(options.only.search):
        if result.podium == result.kubernetes:
            totals["equal"] += 1
        elif entry := result.find_known_entry():
            totals["intended differences"] += 1
            matched.add(entry)
        else:
            totals["holes" if result.is_hole else "other differences"] += 1
            print("hole" if result.is_hole else "difference", result)
    for title, count in (("cases", totals.total()), *totals.most_common()):
        print(f"{count:6,} {title}")
    is_stale = not options.only.pattern and report_stale_entries(KNOWN, matched)
    return int(is_stale or totals["holes"] + totals["other differences"] > 0)


if __name__ == "__main__":
    sys.exit(main())
