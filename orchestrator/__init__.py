"""Kubernetes in Python, for tests and local clusters: the real API, control plane and nodes in one process.

Applications and tests start at ``embedding`` (``from orchestrator import Cluster``). A package imports only the
packages that follow it here:

- ``cli`` (the command ``podium``), ``bench`` (the benchmark), ``testing`` (the pytest plugin and simulations),
  ``config`` (the public import path of the settings)
- ``daemon`` (the long-lived process), ``embedding`` (a cluster inside a program), ``cluster`` (creates the components)
- ``ui`` (the web page), ``apiserver``, ``diagnostics`` (``podium why``), ``network`` (Services, DNS, Ingress)
- ``controllers``, ``kubelet``, ``scheduler``, and the ``client`` through which they reach the API server
- ``api`` (kinds and their schemas), ``store`` (the replicated key-value store)
- ``http`` (protocols), ``pki`` (certificates), ``machine_network`` (chooses address ranges)
- ``apimachinery`` (what all kinds share), ``version``,
  ``extras`` (the command that installs an optional feature), ``private_files`` (files that hold credentials),
  ``health`` (background work that keeps failing), ``occurrences`` (what a daemon logs for its operator),
  ``callbacks`` (checks the results of users' functions), ``terminal`` (text tables and escaping),
  ``process_status`` (reads /proc)

ARCHITECTURE.md follows a request through the packages.
"""

import importlib
from typing import TYPE_CHECKING, Any

from orchestrator.version import __version__ as __version__

if TYPE_CHECKING:
    from orchestrator.apimachinery.errors import StatusError as StatusError
    from orchestrator.client.view import View as View
    from orchestrator.controllers.framework.actions import Action as Action
    from orchestrator.controllers.framework.actions import Actions as Actions
    from orchestrator.controllers.framework.actions import Apply as Apply
    from orchestrator.controllers.framework.actions import Delete as Delete
    from orchestrator.controllers.framework.actions import Emit as Emit
    from orchestrator.controllers.framework.actions import Observed as Observed
    from orchestrator.controllers.framework.actions import RequeueAfter as RequeueAfter
    from orchestrator.controllers.framework.actions import RequeueAt as RequeueAt
    from orchestrator.controllers.framework.actions import SetCondition as SetCondition
    from orchestrator.controllers.framework.actions import SetStatus as SetStatus
    from orchestrator.controllers.framework.controller import Controller as Controller
    from orchestrator.controllers.framework.references import Reference as Reference
    from orchestrator.controllers.framework.standalone import run_controllers as run_controllers
    from orchestrator.embedding import Cluster as Cluster
    from orchestrator.embedding import Fields as Fields
    from orchestrator.embedding import Unmet as Unmet
    from orchestrator.embedding.blocking import BlockingCluster as BlockingCluster
    from orchestrator.embedding.plan import Plan as Plan
    from orchestrator.kubelet.runtime.behaviour import Behaviour as Behaviour
    from orchestrator.kubelet.runtime.behaviour import Rule as Rule

PUBLIC = {
    "StatusError": "orchestrator.apimachinery.errors",
    **dict.fromkeys(("Cluster", "Fields", "Unmet"), "orchestrator.embedding"),
    "BlockingCluster": "orchestrator.embedding.blocking",
    **dict.fromkeys(("Behaviour", "Rule"), "orchestrator.kubelet.runtime.behaviour"),
    "Plan": "orchestrator.embedding.plan",
    **dict.fromkeys(
        ("Apply", "Delete", "Emit", "Observed", "RequeueAfter", "RequeueAt", "SetCondition", "SetStatus"),
        "orchestrator.controllers.framework.actions",
    ),
    **dict.fromkeys(("Action", "Actions"), "orchestrator.controllers.framework.actions"),
    "View": "orchestrator.client.view",
    "Controller": "orchestrator.controllers.framework.controller",
    "Reference": "orchestrator.controllers.framework.references",
    "run_controllers": "orchestrator.controllers.framework.standalone",
}
"""Public names for embedders and authors of controllers, by module. They are imported on first use, so that commands
and worker processes start faster."""

_DROPS_MESSAGES_AT_STOP = True
"""Tells the actor library not to warn about this package's queued messages. Components resume from the store."""


def __getattr__(name: str) -> Any:
    if name in PUBLIC:
        return getattr(importlib.import_module(PUBLIC[name]), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
