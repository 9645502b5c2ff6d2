"""Gathers what explains a goal that was not met: the object's pods, the nodes, and the causes of their changes."""

from collections.abc import Sequence

from actors import ActorError, Ref
from orchestrator.api.pod.selection import read_pod_selector
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import controller_of
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import NODES, PODS, Kind
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.embedding.kind_names import kind_of_object
from orchestrator.embedding.unmet import MAX_LISTED_PODS, Evidence, is_ready, unready_pods
from orchestrator.store.protocol import CauseStep, Get, GetCauses, StoreRequest, Value


async def gather_evidence(runtime: ClusterRuntime, kind: Kind, obj: Object | None) -> Evidence:
    """Read the cluster state that explains the object ``obj``. If the server fails, the result has only ``obj``."""
    if obj is None:
        return Evidence(None)
    client, store = runtime.client, runtime.store
    try:
        all_pods = (await client.list(PODS)).objects()
        nodes = (await client.list(NODES)).objects()
        pods = await list_related_pods(client, kind, obj)
        steps, trigger = await _trace_causes(store, kind, obj, unready_pods(pods))
    except StatusError, TransportError, ActorError:
        return Evidence(obj)
    pod_reasons = {
        pod["metadata"]["name"]: await explain_state(runtime, PODS, pod) for pod in unready_pods(pods)[:MAX_LISTED_PODS]
    }
    reason = "" if pod_reasons else await explain_state(runtime, kind, obj)
    return Evidence(obj, pods, nodes, all_pods, steps, trigger, pod_reasons=pod_reasons, reason=reason)


async def explain_state(runtime: ClusterRuntime, kind: Kind, obj: Object) -> str:
    """The cause that ``why`` gives for the object's state; "" if it finds nothing wrong or the server fails."""
    from orchestrator.embedding.diagnosis import find_reason  # Only failures need the diagnostics.

    name, namespace = obj["metadata"]["name"], obj["metadata"].get("namespace", "")
    now = runtime.system.clock.time()
    try:
        cause = await find_reason(runtime.client, runtime.api, ADMIN_IDENTITY, kind, name, namespace, now)
    except StatusError, TransportError, ActorError:
        return ""
    if cause is None:
        return ""
    return cause.sentence.removeprefix(f"pod/{name}").lstrip(": ") if kind == PODS else cause.sentence


async def list_related_pods(client: Client, kind: Kind, obj: Object) -> list[Object]:
    """The pod itself, or the pods that a workload or Service selects, oldest first. Raises ``StatusError``."""
    if kind == PODS:
        return [obj]
    if not kind.namespaced or not (selector := read_pod_selector(obj.get("spec") or {})):
        return []
    try:
        labels = str(from_label_selector(selector))
    except ValueError, TypeError, AttributeError:  # The field of a custom object may have any form and meaning.
        return []
    selected = (await client.list(PODS, obj["metadata"]["namespace"], labels=labels)).objects()
    return sorted(selected, key=lambda pod: (pod["metadata"]["creationTimestamp"], pod["metadata"]["name"]))


async def has_lost_ready_pods(client: Client, kind: Kind, obj: Object) -> bool:
    """Whether the status of a workload counts more ready pods than there are now."""
    status = obj.get("status") or {}
    counted = status.get("readyReplicas") or status.get("numberReady") if kind.group == "apps" else 0
    if not counted:
        return False
    try:
        pods = await list_related_pods(client, kind, obj)
    except StatusError, TransportError:
        return False
    counts_terminating = kind.resource in ("statefulsets", "daemonsets")
    ready = [
        pod for pod in pods if is_ready(pod) and (counts_terminating or "deletionTimestamp" not in pod["metadata"])
    ]
    return len(ready) < int(counted)


async def _trace_causes(
    store: Ref[StoreRequest], kind: Kind, obj: Object, troubled: Sequence[Object]
) -> tuple[Sequence[CauseStep], Sequence[CauseStep]]:
    """The causes of the first troubled pod: why its owner exists, and what created the pod. Without a troubled pod, the
    causes of the object's last change."""
    if not troubled:
        value = await _get_stored_value(store, kind, obj)
        return (await _fetch_causes(store, value.mod_revision) if value is not None else ()), ()
    pod = await _get_stored_value(store, PODS, troubled[0])
    if pod is None:
        return (), ()
    pod_causes = await _fetch_causes(store, pod.create_revision)
    owner_causes = pod_causes[:1]
    owner = controller_of(troubled[0]["metadata"])
    owner_kind = kind_of_object(owner) if owner else None
    if owner and owner_kind is not None:
        owner_stub = {"metadata": {"name": owner["name"], "namespace": troubled[0]["metadata"]["namespace"]}}
        value = await _get_stored_value(store, owner_kind, owner_stub)
        owner_causes += await _fetch_causes(store, value.create_revision) if value is not None else []
    known = {step.revision for step in owner_causes}
    return owner_causes, [step for step in pod_causes if step.revision not in known]


async def _get_stored_value(store: Ref[StoreRequest], kind: Kind, obj: Object) -> Value | None:
    meta = obj["metadata"]
    namespace_prefix = f"{meta['namespace']}/" if kind.namespaced else ""
    value: Value | None = (await store.ask(Get([f"{kind.prefix}{namespace_prefix}{meta['name']}"]))).values[0]
    return value


async def _fetch_causes(store: Ref[StoreRequest], revision: int) -> list[CauseStep]:
    steps: list[CauseStep] = await store.ask(GetCauses(revision))
    return steps
