"""Tells the authors of NetworkPolicies where nothing enforces them.

Kubernetes accepts policies without a network that enforces them, and their authors believe to be protected.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from typing import Any

from orchestrator.client.kinds import NETWORKPOLICIES
from orchestrator.client.view import View
from orchestrator.controllers.framework.actions import Action, Emit
from orchestrator.controllers.framework.controller import Controller

NOT_ENFORCED_MESSAGE = "the policy is stored, but this cluster's network does not enforce it: all traffic stays allowed"


class NetworkPolicyWarningController(Controller, kind=NETWORKPOLICIES):
    def __init__(self, *args: Any, enforced: Callable[[], bool] = lambda: False, **options: Any) -> None:
        """Create the controller. ``enforced`` returns whether some component enforces policies. That component reports
        its own failures."""
        super().__init__(*args, **options)
        self._enforced = enforced

    def plan(self, obj: View, observed: Any, now: datetime) -> Action | None:
        return None if self._enforced() else Emit("NotEnforced", NOT_ENFORCED_MESSAGE, warning=True)
