"""Clusters, the behaviour of simulated containers, and controllers: ``from podium import Cluster``.

Each name is imported on first use. The modules ``config``, ``faults``, ``scheduler`` and ``testing`` have the names for
these subjects.
"""

from typing import TYPE_CHECKING, Any

from podium import _packages

_packages.refuse_hidden_package()

import orchestrator  # noqa: E402
from orchestrator import __version__ as __version__  # noqa: E402

if TYPE_CHECKING:
    from orchestrator import Action as Action
    from orchestrator import Actions as Actions
    from orchestrator import Apply as Apply
    from orchestrator import Behaviour as Behaviour
    from orchestrator import BlockingCluster as BlockingCluster
    from orchestrator import Cluster as Cluster
    from orchestrator import Controller as Controller
    from orchestrator import Delete as Delete
    from orchestrator import Emit as Emit
    from orchestrator import Fields as Fields
    from orchestrator import Observed as Observed
    from orchestrator import Plan as Plan
    from orchestrator import Reference as Reference
    from orchestrator import RequeueAfter as RequeueAfter
    from orchestrator import RequeueAt as RequeueAt
    from orchestrator import Rule as Rule
    from orchestrator import SetCondition as SetCondition
    from orchestrator import SetStatus as SetStatus
    from orchestrator import StatusError as StatusError
    from orchestrator import Unmet as Unmet
    from orchestrator import View as View
    from orchestrator import run_controllers as run_controllers

__all__ = sorted(orchestrator.PUBLIC)


def __getattr__(name: str) -> Any:
    if name in orchestrator.PUBLIC:
        return getattr(orchestrator, name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    return [*__all__, "__version__"]
