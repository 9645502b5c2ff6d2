"""Compacts an etcd that only Podium uses, and finds out at the start whether Podium's user may do that.

Since etcd 3.4.42, 3.5.28 and 3.6.9, only users with the role ``root`` may compact.
"""

from collections.abc import Callable
from contextlib import suppress

from orchestrator.health import BackgroundWork
from orchestrator.store.etcd_backend.client import (
    COMPACTED,
    FUTURE_REVISION,
    PERMISSION_DENIED,
    EtcdClient,
    EtcdOutcomeUnknown,
    EtcdRefused,
    EtcdUnavailable,
)
from orchestrator.store.etcd_backend.encoding import DEFAULT_PREFIX, REQUESTS_PREFIX, prefix_range_end
from orchestrator.store.etcd_backend.messages import COMPACT, RANGE

UNREACHABLE_REVISION = 2**62
"""etcd checks the permission before the revision, so a compaction to this revision tests the permission."""
AUTO_COMPACTION = "start etcd with --auto-compaction-retention and set `etcd.compact: false`"
COMPACTION = BackgroundWork(
    "etcd-compaction", "etcd is not compacted and will fill up", f"check etcd's log, or {AUTO_COMPACTION}"
)
COMPACTION_PERMISSION = BackgroundWork(
    "etcd-compaction-permission",
    "Podium's user may not compact etcd, which will fill up",
    f"grant the user etcd's role root, or {AUTO_COMPACTION}",
    min_failures=1,
    min_seconds=0,
)
SHARED_ETCD = BackgroundWork(
    "etcd-shared",
    "Podium does not compact an etcd that another program uses, so it may fill up",
    f"{AUTO_COMPACTION}, or set `etcd.compact: true` to compact the other program's history too",
    min_failures=1,
    min_seconds=0,
)


class EtcdCompactor:
    """Reports the outcome of each compaction. ``is_enabled`` is the setting ``compact``.

    ``has_foreign_changes`` reveals a program whose keys exist only at times, such as those of locks or of a queue.
    """

    def __init__(
        self,
        client: EtcdClient,
        *,
        is_enabled: bool | None,
        prefix: str = DEFAULT_PREFIX,
        has_foreign_changes: Callable[[], bool] = lambda: False,
    ) -> None:
        self._client = client
        self._is_enabled = is_enabled
        self._prefix = prefix
        self._has_foreign_changes = has_foreign_changes
        self.has_failed = False
        """Whether the last attempt failed."""

    async def check_permission(self) -> None:
        """Make an attempt that compacts nothing."""
        with suppress(EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown):
            await self.compact(UNREACHABLE_REVISION)

    async def compact(self, etcd_revision: int) -> None:
        """Raises the errors of ``EtcdClient.call``."""
        if self._is_enabled is False:
            return
        # COMPACTED means that another control plane has compacted first.
        harmless_refusal = FUTURE_REVISION if etcd_revision == UNREACHABLE_REVISION else COMPACTED
        try:
            if self._is_enabled is None and (other_use := await self._describe_other_use()):
                self.has_failed = True
                SHARED_ETCD.report_failure(other_use)
                return
            SHARED_ETCD.report_success()
            await self._client.call(COMPACT, {"revision": etcd_revision})
        except (EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown) as error:
            if str(error) != harmless_refusal:
                self.has_failed = True
                (COMPACTION_PERMISSION if str(error) == PERMISSION_DENIED else COMPACTION).report_failure(error)
                raise
        self.has_failed = False
        COMPACTION.report_success()
        COMPACTION_PERMISSION.report_success()

    async def _describe_other_use(self) -> str:
        """What shows that another program uses etcd; "" if nothing does."""
        first, second = sorted((self._prefix, REQUESTS_PREFIX))
        count = 0
        for start, end in (("\0", first), (prefix_range_end(first), second), (prefix_range_end(second), "\0")):
            body = {"key": start.encode(), "range_end": end.encode(), "count_only": True}
            count += (await self._client.call(RANGE, body, safe=True)).get("count", 0)
        if count:
            return f"keys outside {self._prefix}: {count:,}"
        return f"keys outside {self._prefix} were changed recently" if self._has_foreign_changes() else ""
