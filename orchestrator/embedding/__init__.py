"""A cluster inside a program: started with ``async with``, used from Python, in real or virtual time.

``cluster`` has the public ``Cluster``, which inherits its methods from ``verbs`` (those of kubectl, and its time);
``blocking`` offers them to code without an event loop, ``https_setup`` serves them over HTTPS. ``clock`` and
``ready_callbacks`` implement virtual time. ``fields``, ``kind_names``, ``manifests``, ``goal`` and ``watching`` define
arguments and results of the verbs. ``unmet``, ``evidence`` and ``unschedulable`` explain a failed wait. ``injection``
is ``cluster.faults``: ``faults`` and ``plan`` define what can fail, ``faulty`` puts it into effect with ``links``
(whose faults are in ``active_faults``), ``disk`` and ``delayed_watcher``; requests pass the links by ``link_transport``
and ``https_server``. ``control_routes`` offers time and faults as HTTPS routes, and ``daemon`` is a daemon's cluster
with these routes. ``pace`` tells whether HTTPS clients wait. ``members`` joins several ``Cluster`` objects into one
replicated control plane.

Called by applications, by tests and by ``orchestrator.testing``; may import every other package.
"""

from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.fields import Fields
from orchestrator.embedding.unmet import Unmet
from orchestrator.embedding.virtual_time.clock import VirtualClock

__all__ = ["Cluster", "Fields", "Unmet", "VirtualClock"]
