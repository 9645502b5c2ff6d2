"""Send all requests to Podium and compare the outcomes with the recording: ``make oracle-access``.

With the paths of kube-apiserver and etcd, the real server is recorded instead.
"""

import argparse
import json
import lzma
import re
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from tests.oracle.access.callers import Caller, list_callers, write_token_file
from tests.oracle.access.connection import Connection
from tests.oracle.access.matrix import USUAL, Endpoint, Row, iter_rows
from tests.oracle.access.player import play_row
from tests.oracle.access.state import Administrator, SampleSet
from tests.oracle.podium import serve_podium
from tests.oracle.record import run_kubernetes
from tests.support.known_differences import report_stale_entries

HERE = Path(__file__).parent
RECORDING = HERE / "recording.json.xz"
KUBERNETES_FLAGS = (
    "--authorization-mode=Node",  # in addition to RBAC
    "--enable-admission-plugins=NodeRestriction",
    "--enable-priority-and-fairness=false",
    "--watch-cache=false",  # Otherwise each list after a write waits for the cache.
)

EXTRA_KINDS = {"NodeMetrics", "PodMetrics", "StorageVersion"}
"""The kinds that Podium serves by default, and Kubernetes only with metrics-server or with a flag."""

Selection = Callable[[Row, Caller], bool]


class Result(NamedTuple):
    row: str
    caller: str
    kubernetes: str
    podium: str

    def __str__(self) -> str:
        return f"{self.row}: {self.caller}: {self.kubernetes} -> {self.podium}"

    @property
    def is_hole(self) -> bool:
        """Whether Podium served the request, and Kubernetes refused the request or did not have Podium's effect."""
        has_failed = self.kubernetes == "500"  # An internal error is no refusal, but needs a reason in ``known.txt``.
        return (
            self.podium.startswith("2") and not has_failed and self.podium not in (self.kubernetes, self.kubernetes[:3])
        )

    @property
    def verdict(self) -> str:
        """Which servers refused a request that is no hole."""
        if self.podium.startswith("2"):
            return "served by both" if self.kubernetes.startswith("2") else "served only by Podium"
        return "refused only by Podium" if self.kubernetes.startswith("2") else "refused by both"

    @property
    def known_reason(self) -> str:
        """The reason that ``known.txt`` gives for the difference. A hole never has a reason."""
        matches = (reason for pattern, reason in KNOWN_DIFFERENCES if pattern.fullmatch(str(self)))
        return "" if self.is_hole else next(matches, "")


def load_known_differences() -> Iterator[tuple[re.Pattern, str]]:
    reason = ""
    for line in (HERE / "known.txt").read_text().splitlines():
        if line.startswith("#"):
            reason = line.removeprefix("# ")
        elif line:
            yield re.compile(line), reason


KNOWN_DIFFERENCES = list(load_known_differences())


def play_matrix(
    administrator: Administrator, endpoints: list[Endpoint], callers: list[Caller], is_selected: Selection
) -> Iterator[tuple[Row, dict[str, str]]]:
    """Yield the rows with the outcomes of their selected callers.

    The many roles of components send only the usual form of each path, and all other callers send every form.
    """
    administrator.populate(endpoints, callers)
    users = [caller for caller in callers if not caller.role.startswith("system:")]
    for endpoint in endpoints:
        samples = SampleSet(administrator, endpoint)
        samples.restore()
        for row in iter_rows(endpoint):
            if selected := [caller for caller in (callers if row.form == USUAL else users) if is_selected(row, caller)]:
                outcomes = play_row(administrator.connection, row, selected, samples)
                yield row, {caller.name: outcome for caller, outcome in zip(selected, outcomes, strict=True)}


def record_kubernetes(directory: Path, apiserver: str, etcd: str) -> None:
    flags = (*KUBERNETES_FLAGS, f"--token-auth-file={write_token_file(directory)}")
    with run_kubernetes(apiserver, etcd, flags) as server, closing(Connection(server.url)) as connection:
        administrator = Administrator(connection)
        administrator.define_custom_kinds()
        endpoints = administrator.list_endpoints()
        roles = [role["metadata"]["name"] for role in administrator.list_cluster_roles()]
        rows = {}
        for row, outcomes in play_matrix(administrator, endpoints, list_callers(roles), lambda row, caller: True):
            rows[row.name] = {caller: outcome for caller, outcome in outcomes.items() if outcome != "403"}
            print(row.name, file=sys.stderr)
    recording = {"endpoints": endpoints, "roles": roles, "outcomes other than 403": rows}
    RECORDING.write_bytes(lzma.compress(json.dumps(recording, indent=0).encode()))


def replay_on_podium(directory: Path, is_selected: Selection) -> Iterator[Result]:
    recording = json.loads(lzma.decompress(RECORDING.read_bytes()))
    endpoints = [Endpoint(*fields) for fields in recording["endpoints"]]
    with (
        serve_podium(directory, flags={"token-auth-file": write_token_file(directory)}) as server,
        closing(Connection(server.url)) as connection,
    ):
        administrator = Administrator(connection)
        administrator.define_custom_kinds()
        unrecorded = {endpoint.kind for endpoint in administrator.list_endpoints() if endpoint not in endpoints}
        assert unrecorded == EXTRA_KINDS, f"Podium serves more than Kubernetes: {unrecorded}"
        for row, outcomes in play_matrix(administrator, endpoints, list_callers(recording["roles"]), is_selected):
            recorded = recording["outcomes other than 403"][row.name]
            yield from (Result(row.name, name, recorded.get(name, "403"), outcomes[name]) for name in outcomes)


def report_results(results: Iterator[Result]) -> tuple[int, set[str]]:
    """Print the unlisted differences and the totals. Returns the number of the former, and the matched patterns."""
    totals, unlisted, matched = Counter(), 0, set()
    for result in results:
        if result.podium == result.kubernetes:
            totals[result.verdict] += 1
        elif reason := result.known_reason:
            totals[f"{result.verdict}: {reason}"] += 1
            matched.update(pattern.pattern for pattern, _ in KNOWN_DIFFERENCES if pattern.fullmatch(str(result)))
        else:
            unlisted += 1
            totals["holes" if result.is_hole else "other unlisted differences"] += 1
            print("hole" if result.is_hole else "difference", result, flush=True)
    if not totals:
        raise SystemExit("no request was selected")
    for title, count in (("requests", totals.total()), *totals.most_common()):
        print(f"{count:8,} {title}")
    return unlisted, matched


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--apiserver")
    parser.add_argument("--etcd")
    parser.add_argument("--only", type=re.compile, default="", help="a regular expression for 'ROW: CALLER'")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        if options.apiserver:
            record_kubernetes(Path(name), options.apiserver, options.etcd)
            return 0
        results = replay_on_podium(Path(name), lambda row, caller: options.only.search(f"{row.name}: {caller.name}"))
        unlisted, matched = report_results(results)
    return int((not options.only.pattern and report_stale_entries(HERE / "known.txt", matched)) or unlisted > 0)


if __name__ == "__main__":
    sys.exit(main())
