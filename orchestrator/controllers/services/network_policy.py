"""Tells the authors of NetworkPolicies where nothing enforces them.

Kubernetes accepts policies without a network that enforces them, and their authors believe to be protected.
"""

from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Any

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import NETWORKPOLICIES
from orchestrator.client.view import View
from orchestrator.controllers.framework.actions import Actions, Emit, RequeueAfter
from orchestrator.controllers.framework.controller import Controller

NOT_ENFORCED_MESSAGE = "the policy is stored, but this cluster's network does not enforce it: all traffic stays allowed"
CHECK_SECONDS = 5.0
REPEAT_INTERVAL = timedelta(minutes=30)
"""An Event expires after an hour, and ``podium why`` would then report real pods as protected."""


class NetworkPolicyWarningController(Controller, kind=NETWORKPOLICIES):
    """``enforced`` returns whether some component enforces policies. That component reports its own failures.

    The answer can change only with ``has_router``. A policy from before ``started_at`` may have an outdated warning.
    """

    def __init__(
        self,
        *args: Any,
        enforced: Callable[[], bool] = lambda: False,
        has_router: bool = False,
        started_at: float = 0.0,
        has_real_pods: bool = False,
        **options: Any,
    ) -> None:
        super().__init__(*args, **options)
        self._enforced = enforced
        self._has_real_pods = has_real_pods
        self._has_router = has_router
        self._enforced_since = started_at

    async def start(self) -> None:
        await super().start()
        if self._has_router:
            self.context.task(self._follow_router(self._enforced()), "router")

    async def _follow_router(self, was_enforced: bool) -> None:
        while True:
            await self.context.clock.sleep(CHECK_SECONDS)
            if self._enforced() != was_enforced:
                was_enforced, self._enforced_since = not was_enforced, self.now()
                for key in list(self.cache(NETWORKPOLICIES).keys()):
                    self.queue.add(key)

    def plan(self, obj: View, observed: Any, now: datetime) -> Actions:
        if not self._enforced():
            warning = Emit("NotEnforced", NOT_ENFORCED_MESSAGE, warning=True)
            return (warning, RequeueAfter(REPEAT_INTERVAL)) if self._has_real_pods else warning
        if self._enforced_since and parse_time(obj.metadata["creationTimestamp"]) <= self._enforced_since:
            return Emit("Enforced", "the policy is enforced")
        return None
