"""Makes an embedded cluster one member of a control plane of several, which share one replicated log."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from orchestrator.cluster.membership import PeerTransportConfig
from orchestrator.embedding.injection.disk import SimulatedDisk


@dataclass(frozen=True)
class Membership:
    """The place of an embedded cluster in a replicated control plane.

    ``member`` is its number (0: it is alone). ``members`` has the addresses of all members, which connect by
    ``peering``. ``disk`` has the log of an earlier run, which this run continues.
    """

    member: int = 0
    members: Mapping[int, str] = field(default_factory=dict)
    peering: PeerTransportConfig | None = None
    disk: SimulatedDisk | None = None
