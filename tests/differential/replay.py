"""Replays recordings on Podium and prints the differences that ``known.txt`` does not list.

Without arguments, it replays all recordings, and also fails on a stale entry of that list.
"""

import argparse
import sys
from collections import Counter
from pathlib import Path

from actors.testing.loop import run
from orchestrator.embedding import Cluster
from orchestrator.testing.swarm.exploring import prepare_process
from tests.differential.differences import KNOWN, compare_recording
from tests.differential.recording import RECORDINGS, read_recordings
from tests.support.known_differences import report_stale_entries
from tests.support.worker_api_server import add_worker_api_server


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("recordings", type=Path, nargs="?", default=RECORDINGS, help="a file or a folder")
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--seeds", type=int, default=sys.maxsize)
    parser.add_argument("--version", default="", help="the Kubernetes version of the recordings")
    parser.add_argument("--worker-api-server", action="store_true", help="as with --place api-server=each")
    options = parser.parse_args()
    cluster_type = add_worker_api_server(Cluster) if options.worker_api_server else Cluster
    prepare_process()
    agreeing = identical = differing = 0
    known: Counter[str] = Counter()
    for recording in read_recordings(options.recordings):
        if not options.first <= recording.scenario.seed < options.first + options.seeds:
            continue
        comparison = run(compare_recording(recording, options.version, cluster_type))
        known.update(comparison.known)
        if comparison.unlisted:
            print(comparison, flush=True)
            differing += 1
        else:
            agreeing += 1
            identical += not comparison.known
    for pattern, count in known.most_common():
        print(f"known difference in {count} scenarios: {pattern}")
    print(f"{agreeing} scenarios agree ({identical} without known differences), {differing} have unlisted differences")
    is_complete = not differing and options == parser.parse_args([])
    return 1 if differing or not agreeing or (is_complete and report_stale_entries(KNOWN, known)) else 0


if __name__ == "__main__":
    sys.exit(main())
