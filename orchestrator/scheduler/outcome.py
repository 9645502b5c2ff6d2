"""What the engine asks its caller to do: bind pods, write claims and volumes, report unschedulable pods, evict
victims."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from orchestrator.scheduler.snapshot import Placed
from orchestrator.scheduler.volumes.state import VolumePlan

if TYPE_CHECKING:
    from orchestrator.scheduler.devices.state import ClaimPlan


class Attempt(NamedTuple):
    """What the metrics report about the attempt that found a node for a pod."""

    profile: str = ""
    number: int = 1
    first_at: float = 0.0
    """The time of the pod's first attempt."""


@dataclass(frozen=True, slots=True)
class Assignment:
    """Bind this pod to this node."""

    key: str
    uid: str
    node: str
    topology: tuple[tuple[str, str], ...] = ()
    """The node's zone and region labels, which the pod gets with its binding (KEP-4742)."""
    attempt: Attempt = field(default=Attempt(), compare=False, repr=False)


@dataclass(frozen=True, slots=True)
class VolumeWork:
    """Claims and volumes to write for a pod. The pod is bound once its volumes are."""

    assignment: Assignment
    plan: VolumePlan


@dataclass(frozen=True, slots=True, eq=False)
class ClaimWork:
    """ResourceClaims to allocate and reserve for a pod. The pod is bound afterwards."""

    assignment: Assignment
    plan: ClaimPlan
    extended_name: str
    """The name of the ResourceClaim for the pod's extended resources, if the plan has such a claim."""

    def claim_keys(self) -> list[str]:
        """The keys of the claims; that for extended resources is last."""
        namespace = self.assignment.key.partition("/")[0]
        return [use.key for use in self.plan.uses] + (
            [f"{namespace}/{self.extended_name}"] if self.plan.extended else []
        )


@dataclass(frozen=True, slots=True)
class ClaimRelease:
    """Withdraw an unbound pod from a ResourceClaim. A claim of the scheduler without other pods is deallocated."""

    key: str
    uid: str
    pod: str
    pod_uid: str
    deallocate: bool = False
    """Deallocate the claim even if the scheduler did not allocate it."""
    delete: bool = False


@dataclass(frozen=True, slots=True)
class UnschedulablePod:
    """No node can take the pod. ``nominated``: the node where preemption makes room; None: leave the status as it
    is."""

    key: str
    uid: str
    message: str
    victims: tuple[Placed, ...] = ()
    nominated: str | None = None
    displaced: tuple[Placed, ...] = ()
    """Pending pods that lose their nominated node."""
    reason: str = "Unschedulable"
    profile: str = field(default="", compare=False, repr=False)


@dataclass(slots=True)
class CycleOutcome:
    assignments: list[Assignment] = field(default_factory=list)
    unschedulable: list[UnschedulablePod] = field(default_factory=list)
    volumes: list[VolumeWork] = field(default_factory=list)
    claims: list[ClaimWork] = field(default_factory=list)
    releases: list[ClaimRelease] = field(default_factory=list)
    failures: list[tuple[Assignment, str]] = field(default_factory=list)
    """Pods that lost their node because of their claims, with the message."""
    expected_nodes: dict[tuple[str, str], str] = field(default_factory=dict)
    """The ``nominatedNodeName`` to publish for pods whose binding waits for volumes or devices, by key and uid. The
    node is "" after such a binding has failed."""

    def __bool__(self) -> bool:
        """Whether there is anything to send in a batch of API requests. ResourceClaims are written separately."""
        return bool(self.assignments or self.unschedulable or self.volumes or self.expected_nodes)
