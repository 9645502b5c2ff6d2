"""Compacts etcd, and finds out at the start whether Podium's user may do that.

Since etcd 3.4.42, 3.5.28 and 3.6.9, only users with the role ``root`` may compact.
"""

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
from orchestrator.store.etcd_backend.messages import COMPACT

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


class EtcdCompactor:
    """Reports the outcome of each compaction. With ``is_enabled`` false, etcd is left alone."""

    def __init__(self, client: EtcdClient, *, is_enabled: bool) -> None:
        self._client = client
        self._is_enabled = is_enabled
        self.has_failed = False
        """Whether the last attempt failed."""

    async def check_permission(self) -> None:
        """Make an attempt that compacts nothing."""
        with suppress(EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown):
            await self.compact(UNREACHABLE_REVISION)

    async def compact(self, etcd_revision: int) -> None:
        """Raises the errors of ``EtcdClient.call``."""
        if not self._is_enabled:
            return
        # COMPACTED means that another control plane has compacted first.
        harmless_refusal = FUTURE_REVISION if etcd_revision == UNREACHABLE_REVISION else COMPACTED
        try:
            await self._client.call(COMPACT, {"revision": etcd_revision})
        except (EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown) as error:
            if str(error) != harmless_refusal:
                self.has_failed = True
                (COMPACTION_PERMISSION if str(error) == PERMISSION_DENIED else COMPACTION).report_failure(error)
                raise
        self.has_failed = False
        COMPACTION.report_success()
        COMPACTION_PERMISSION.report_success()
