"""Keeps the degradations in the daemon's record current, for the commands that do not ask the API server.

The actor logs the beginning and the end of each degradation. It also checks the daemon's own files, which are
written by code that runs outside any actor.
"""

import stat
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from actors import Actor, Ask, Ref, System, Tell
from actors.delays import align_delay
from orchestrator.cluster.degradation import DegradationsByName, flatten_degradations
from orchestrator.cluster.specs import build_component_spec
from orchestrator.daemon import datadir
from orchestrator.daemon.logger import find_log_error
from orchestrator.health import BackgroundWork
from orchestrator.occurrences import log_occurrence

if TYPE_CHECKING:
    from orchestrator.daemon.kubeconfig_files import KubeconfigPublisher

CHECK_SECONDS = 3.0
STARTING_SECONDS = 60.0
"""For this long, the parts that start in the background do not count as failed."""

LOG_FILE = BackgroundWork(
    "log-file", "the daemon's log is not written", "free disk space, or make daemon.log writable", min_seconds=0
)
PRIVATE_FILES = BackgroundWork(
    "private-files",
    "other users may be able to read private files",
    "run `chmod go=` on the file as its owner",
    min_failures=1,
    min_seconds=0,
)
KUBECONFIG_COPY = BackgroundWork(
    "kubeconfig-copy",
    "a kubeconfig still has the cluster's previous address or credentials",
    "repair the file and make it writable",
    min_failures=1,
    min_seconds=0,
)

CollectDegradations = Callable[[bool], Awaitable[DegradationsByName]]
"""Returns the daemon's degradations. The argument says whether the daemon is still starting."""


class CheckHealth(Tell, wire_name="orchestrator.daemon.health_publisher.CheckHealth"):
    """A timer message: update the record."""


class ListDegradations(Ask[list[dict[str, str]]], wire_name="orchestrator.daemon.health_publisher.ListDegradations"):
    """Asks for the value of ``DaemonRecord.degradations``."""


class HealthPublisher(Actor):
    """Updates the record in ``data_dir``, once the daemon has written it."""

    def __init__(self, data_dir: Path, collect: CollectDegradations, kubeconfigs: KubeconfigPublisher | None) -> None:
        self._data_dir = data_dir
        self._collect = collect
        self._kubeconfigs = kubeconfigs
        self._exposed_paths: list[Path] = []
        self._started_at = 0.0
        self._logged_at: dict[tuple[str, str], float] = {}
        """When each current degradation was logged, by its name and its problem without the cause."""

    async def start(self) -> None:
        self._started_at = self.context.clock.monotonic()
        self._exposed_paths = datadir.restrict_private_entries(self._data_dir)
        self.context.send_after(CHECK_SECONDS, CheckHealth())

    async def receive(self, message: CheckHealth | ListDegradations) -> list[dict[str, str]] | None:
        self._check_log_file()
        self._check_private_files()
        await self._retry_kubeconfig_copies()
        is_starting = self.context.clock.monotonic() - self._started_at < STARTING_SECONDS
        by_name = await self._collect(is_starting)
        self._log_changes(by_name)
        degradations = [entry._asdict() for entry in flatten_degradations(by_name)]
        if isinstance(message, ListDegradations):
            return degradations
        if (record := datadir.read_record(self._data_dir)) is not None and record.degradations != degradations:
            with suppress(OSError):  # The next check tries again.
                datadir.write_record(self._data_dir, replace(record, degradations=degradations))
        self.context.send_after(align_delay(self.context.clock.monotonic(), CHECK_SECONDS), CheckHealth())
        return None

    def _log_changes(self, by_name: DegradationsByName) -> None:
        now = self.context.clock.monotonic()
        current = {
            (name, degradation.problem.partition(" (")[0]): degradation
            for name, degradations in by_name.items()
            for degradation in degradations
        }
        for name, problem in [key for key in self._logged_at if key not in current]:
            seconds = round(now - self._logged_at.pop((name, problem)))
            log_occurrence("degradation ended", is_change=True, name=name, problem=problem, seconds=seconds)
        for key, degradation in current.items():
            if key not in self._logged_at:
                self._logged_at[key] = now
                log_occurrence("degradation began", warning=True, is_change=True, name=key[0], **degradation._asdict())

    def _check_log_file(self) -> None:
        if error := find_log_error():
            LOG_FILE.report_failure(error)
        else:
            LOG_FILE.report_success()

    def _check_private_files(self) -> None:
        self._exposed_paths = list(filter(_is_open_to_others, self._exposed_paths))
        if self._exposed_paths:
            PRIVATE_FILES.report_failure(f"cannot change the mode of {', '.join(map(str, self._exposed_paths))}")
        else:
            PRIVATE_FILES.report_success()

    async def _retry_kubeconfig_copies(self) -> None:
        files = self._kubeconfigs
        if files and files.stale_copies and (errors := await self.context.blocking(files.retry_stale_copies)):
            KUBECONFIG_COPY.report_failure("; ".join(errors))
        else:
            KUBECONFIG_COPY.report_success()


async def start_health_publisher(
    system: System, data_dir: Path, collect: CollectDegradations, kubeconfigs: KubeconfigPublisher | None = None
) -> list[dict[str, str]]:
    """Start the actor. Returns the degradations for the daemon's first record."""
    spec = build_component_spec(partial(HealthPublisher, data_dir, collect, kubeconfigs), "health")
    publisher: Ref[ListDegradations] = await system.spawn(spec)
    return await publisher.ask(ListDegradations(), 60)


def _is_open_to_others(path: Path) -> bool:
    try:
        return bool(path.lstat().st_mode & (stat.S_IRWXG | stat.S_IRWXO))
    except OSError:
        return False
