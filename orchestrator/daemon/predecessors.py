"""Reports the members of an earlier incarnation that still run, and so form a second cluster that accepts writes.

They stop by themselves only if they find the new incarnation at the address of a former peer.
"""

import asyncio
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, Never

from actors import Actor
from orchestrator.client.nodes.incarnation import FIRST_INCARNATION
from orchestrator.cluster.incarnation.record import IncarnationRecord, read_incarnation_record
from orchestrator.daemon.succession import FORMER_PEER_SECONDS
from orchestrator.health import BackgroundWork
from orchestrator.pki.errors import PkiError
from orchestrator.pki.key_directory import KeyDirectory

if TYPE_CHECKING:
    from orchestrator.daemon.joining.discovery import ServerReport

CHECK_SECONDS = 10.0
SECOND_CLUSTER = BackgroundWork(
    "second-cluster",
    "members of an earlier incarnation still run, so a second copy of this cluster may accept writes",
    "unless this copy is a test, run `podium down` on those machines, and let them join this cluster again",
    min_seconds=CHECK_SECONDS,
)


def find_predecessors(data_dir: Path, record: IncarnationRecord, urls: Collection[str]) -> list[ServerReport]:
    """The reports of the servers at ``urls`` that run an earlier incarnation of the cluster of ``record``. Blocking."""
    if not urls:
        return []
    from orchestrator.daemon.joining.discovery import probe_server

    try:
        keyring = KeyDirectory(data_dir / "pki").read_keyring()
        authorities = keyring.format_authorities()
    except PkiError, OSError, ValueError:
        return []  # The start and the renewal of the keys name the damaged file.
    with ThreadPoolExecutor(len(urls)) as pool:
        reports = filter(None, pool.map(lambda url: probe_server(url, authorities, keyring.retired), urls))
    return [
        report
        for report in reports
        if report.cluster.is_same_cluster(record.cluster_id, keyring.founding_authority)
        and (report.cluster.incarnation or FIRST_INCARNATION).began < record.incarnation.began
    ]


class PredecessorWatcher(Actor):
    """Asks the former members during the first day of an incarnation, and afterwards as long as one of them answers."""

    def __init__(self, data_dir: Path) -> None:
        self._data_dir = data_dir

    async def start(self) -> None:
        self.context.task(self._watch_predecessors(), "watch")

    async def receive(self, message: Never) -> None:
        await super().receive(message)

    async def _watch_predecessors(self) -> None:
        while (record := read_incarnation_record(self._data_dir)) and record.incarnation.began:
            urls = sorted({*record.former_peers, *record.original_members})
            if reports := await asyncio.to_thread(find_predecessors, self._data_dir, record, urls):
                SECOND_CLUSTER.report_failure(", ".join(report.url for report in reports))
            else:
                SECOND_CLUSTER.report_success()
                if not urls or self.context.clock.time() - record.incarnation.began / 1000 > FORMER_PEER_SECONDS:
                    return
            await self.context.clock.sleep(CHECK_SECONDS)
