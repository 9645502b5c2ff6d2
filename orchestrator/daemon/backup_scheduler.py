"""The actor that creates backups on the schedule of the setting ``backup``.

Each backup is a run of ``podium backup create`` in a child process, so it neither blocks the event loop nor grows the
daemon. The time of the last backup is kept in a file, so a backup that was due while the daemon was stopped is made up
for once. The actor compares the wall clock with the schedule every few seconds, which also works if the clock jumps.
"""

import asyncio
import math
import sys
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from pathlib import Path

from actors import Actor, Tell
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, InvolvedObject
from orchestrator.cluster.backup_policy import PAUSE_NOTICE, RETENTION_WARNING, BackupPolicy
from orchestrator.controllers.jobs.schedule import CronSchedule
from orchestrator.daemon.datadir import LAST_BACKUP_FILE, DataDirKind, inspect_data_dir
from orchestrator.health import BackgroundWork

CHECK_SECONDS = 10.0
RETRY_SECONDS = 300.0
"""The delay after a failed backup."""
TIMEOUT_SECONDS = 6 * 3600.0
"""A backup that takes longer is ended, so that a destination that hangs does not stop all later backups."""
EVENT_SUBJECT = InvolvedObject("v1", "Namespace", "", "kube-system", uid="")

RunPodium = Callable[[Sequence[str]], Awaitable[tuple[int, str]]]
"""Runs ``podium`` with arguments, and returns its exit code and its output."""
BACKUP = BackgroundWork(
    "backup",
    "the scheduled backup was not created",
    "remove the cause, and restart the daemon if you change its settings; "
    f"the backup is repeated every {RETRY_SECONDS / 60:g} minutes",
    min_failures=1,
    min_seconds=0,
)
RETENTION = BackgroundWork(
    "backup-retention",
    RETENTION_WARNING,
    "permit listing and deleting at the backups' destination, or set backup.keep to all and restart the daemon",
    min_failures=1,
    min_seconds=0,
)


class CheckSchedule(Tell, wire_name="orchestrator.daemon.backup_scheduler.CheckSchedule"):
    """Start a backup if one is due."""


class BackupScheduler(Actor):
    """Backs up the daemon in ``data_dir``. Of the members of a group on one machine, the first that runs does it."""

    def __init__(
        self,
        policy: BackupPolicy,
        data_dir: Path,
        recorder: EventRecorder,
        run_podium: RunPodium,
        *,
        encrypts_secrets: bool = False,
    ) -> None:
        self._policy = policy
        self._refusal = policy.explain_exposure(policy.destination, encrypts_secrets=encrypts_secrets)
        self._schedule = CronSchedule(policy.schedule)
        self._data_dir = data_dir
        self._recorder = recorder
        self._run_podium = run_podium
        self._cluster_dir = find_cluster_dir(data_dir)
        self._last_backup = 0.0
        """The Unix time of the last backup, or of the first start with a schedule."""
        self._next_attempt = 0.0
        """The monotonic time before which no backup starts; infinite while one runs."""

    async def start(self) -> None:
        self._last_backup = read_last_backup(self._cluster_dir) or self._record_backup(self.context.clock.time())
        self.context.send_every(CHECK_SECONDS, CheckSchedule())
        has_keys = inspect_data_dir(self._cluster_dir).kind is not DataDirKind.NODE
        if has_keys and self._refusal:  # The first backup may be days away.
            BACKUP.report_failure(self._refusal)

    async def receive(self, message: CheckSchedule) -> None:
        clock = self.context.clock
        if clock.monotonic() < self._next_attempt or not self._is_due(clock.time()):
            return
        # Another member may have made the backup.
        self._last_backup = max(self._last_backup, read_last_backup(self._cluster_dir))
        if self._is_due(clock.time()) and self._is_first_running_member():
            self._next_attempt = math.inf
            self.context.task(self._create_backup(), "backup")
        else:  # Another member makes the backups now, and reports their failures.
            BACKUP.report_success()
            RETENTION.report_success()

    def _is_due(self, now: float) -> bool:
        if self._last_backup > now:  # The clock has gone back; the schedule continues from the present time.
            self._last_backup = self._record_backup(now)
        next_time = self._schedule.find_next_time(self._last_backup)
        return next_time is not None and next_time <= now

    def _is_first_running_member(self) -> bool:
        return next(iter(inspect_data_dir(self._cluster_dir).find_running_daemons()), self._data_dir) == self._data_dir

    async def _create_backup(self) -> None:
        clock = self.context.clock
        started = clock.time()
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                code, output = await self._run_podium(build_backup_arguments(self._policy, self._cluster_dir))
        except OSError as error:
            code, output = 1, str(error) or f"the backup took more than {TIMEOUT_SECONDS / 3600:g} hours"
        lines = [line for line in output.strip().splitlines() if PAUSE_NOTICE not in line]
        message = "; ".join(lines[-3:]) or f"the backup ended with code {code}"
        if code:
            self.context.log.warning("a scheduled backup failed", reason=message)
            self._recorder.event(EVENT_SUBJECT, WARNING, "BackupFailed", message)
            BACKUP.report_failure(message)
        else:
            if len(lines) > 1:  # The command has logged the backup, but not its warnings.
                self.context.log.warning("a scheduled backup has warnings", result=message)
            self._recorder.event(EVENT_SUBJECT, NORMAL, "BackupCreated", message)
            self._last_backup = self._record_backup(started)
            BACKUP.report_success()
            _report_retention(output)
        self._next_attempt = clock.monotonic() + (RETRY_SECONDS if code else 0.0)

    def _record_backup(self, timestamp: float) -> float:
        with suppress(OSError):  # On a full disk, the time in memory keeps the schedule.
            (self._cluster_dir / LAST_BACKUP_FILE).write_text(f"{int(timestamp)}\n")
        return timestamp


def find_cluster_dir(data_dir: Path) -> Path:
    """The directory that is backed up: that of the daemon's group on this machine, or else the daemon's own."""
    parent = inspect_data_dir(data_dir.parent)
    return parent.path if parent.kind is DataDirKind.GROUP and data_dir in parent.daemon_dirs else data_dir


def read_last_backup(cluster_dir: Path) -> float:
    """The stored time of the last backup; 0 if the file is missing or damaged."""
    try:
        return float(int((cluster_dir / LAST_BACKUP_FILE).read_text()))
    except OSError, ValueError:
        return 0.0


def _report_retention(output: str) -> None:
    """Report whether the command, which has created a backup, could also delete the older backups."""
    _, warning, cause = output.partition(f"{RETENTION_WARNING}: ")
    if warning:
        RETENTION.report_failure(cause.partition("\n")[0])
    else:
        RETENTION.report_success()


def build_backup_arguments(policy: BackupPolicy, data_dir: Path) -> list[str]:
    arguments = ["backup", "create", f"--data-dir={data_dir}"]
    if policy.keep:
        arguments.append(f"--keep={policy.keep}")
    if policy.destination:
        arguments.append(f"{policy.destination.rstrip('/')}/")
    if policy.volumes:
        arguments.append("--volumes")
    if policy.encryption_key is not None:
        arguments.append(f"--encryption-key={policy.encryption_key}")
    if policy.unencrypted:
        arguments.append("--unencrypted")
    if policy.s3_endpoint:
        arguments.append(f"--s3-endpoint={policy.s3_endpoint}")
    return arguments


async def run_podium_process(arguments: Sequence[str]) -> tuple[int, str]:
    """Run ``podium`` in a child process, which is killed if the caller is cancelled."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-P", "-m", "orchestrator.cli.main", *arguments),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    try:
        output, _ = await process.communicate()
        return await process.wait(), output.decode(errors="replace")
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                process.kill()
