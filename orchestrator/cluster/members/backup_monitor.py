"""Reports an overdue backup at every member, because the only member that has a schedule may be lost.

A member with a schedule stores the deadline of its next backup. Of several deadlines, the latest counts.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Never

import msgspec

from actors import Actor, ActorError, Ref
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.cluster.members.documents import SharedDocument
from orchestrator.controllers.jobs.schedule import CronSchedule
from orchestrator.health import BackgroundWork
from orchestrator.store.protocol import StoreRequest

CHECK_SECONDS = 10.0
MIN_GRACE_SECONDS, MAX_GRACE_SECONDS = 60.0, 6 * 3600.0
"""A backup may be late by one period of its schedule, within these limits."""
OVERDUE_BACKUP = BackgroundWork(
    "backup-overdue",
    "the scheduled backup is overdue",
    "run `podium status` at that member, or set backup.schedule at another member",
)


class NextBackup(msgspec.Struct, frozen=True):
    """The times are Unix seconds. ``member`` is 0 if no member has a schedule."""

    member: int = 0
    due: float = 0.0
    deadline: float = 0.0


NEXT_BACKUP = SharedDocument("members/next-backup", NextBackup)


class BackupMonitor(Actor):
    """``schedule`` is this member's own schedule, or "". ``read_last_backup`` returns a Unix time, or 0."""

    def __init__(
        self, store: Ref[StoreRequest], member: int, schedule: str, read_last_backup: Callable[[], float]
    ) -> None:
        self._store = store
        self._member = member
        self._read_last_backup = read_last_backup
        self._schedule = CronSchedule(schedule) if schedule else None

    async def start(self) -> None:
        self.context.task(self._check_forever(), "check")

    async def receive(self, message: Never) -> None:
        await super().receive(message)

    async def _check_forever(self) -> None:
        while True:
            with suppress(ActorError):  # The registrar reports a store that does not answer.
                backup = await NEXT_BACKUP.update(self._store, self._choose_next_backup)
                if backup.member and backup.deadline < self.context.clock.time():
                    OVERDUE_BACKUP.report_failure(f"member {backup.member} had to create it at {rfc3339(backup.due)}")
                else:
                    OVERDUE_BACKUP.report_success()
            await self.context.clock.sleep(CHECK_SECONDS)

    def _choose_next_backup(self, stored: NextBackup) -> NextBackup:
        own, schedule = NextBackup(), self._schedule
        if schedule and (last := self._read_last_backup()) and (due := schedule.find_next_time(last)):
            period = (schedule.find_next_time(due) or due) - due
            own = NextBackup(self._member, due, due + min(max(period, MIN_GRACE_SECONDS), MAX_GRACE_SECONDS))
        return own if stored.member == self._member or own.deadline > stored.deadline else stored
