"""The progress of a rollout, with kubectl's messages. Pure."""

from typing import Any, NamedTuple

Object = dict[str, Any]


class RolloutState(NamedTuple):
    text: str
    done: bool = False
    failed: bool = False


def get_rollout_state(obj: Object) -> RolloutState:
    """The rollout state of a Deployment, StatefulSet or DaemonSet."""
    status = obj.get("status") or {}
    if status.get("observedGeneration", 0) < obj["metadata"].get("generation", 0):
        return RolloutState(f"Waiting for {obj['kind'].lower()} spec update to be observed...")
    return {
        "Deployment": get_deployment_state,
        "StatefulSet": get_stateful_set_state,
        "DaemonSet": get_daemon_set_state,
    }[obj["kind"]](obj, status)


def get_deployment_state(obj: Object, status: Object) -> RolloutState:
    name = obj["metadata"]["name"]
    head = f'Waiting for deployment "{name}" rollout to finish:'
    for condition in status.get("conditions") or ():
        if condition["type"] == "Progressing" and condition.get("reason") == "ProgressDeadlineExceeded":
            return RolloutState(f'deployment "{name}" exceeded its progress deadline', failed=True)
    desired = obj["spec"].get("replicas", 1)
    updated = status.get("updatedReplicas", 0)
    total = status.get("replicas", 0)
    available = status.get("availableReplicas", 0)
    if updated < desired:
        return RolloutState(f"{head} {updated} out of {desired} new replicas have been updated...")
    if total > updated:
        return RolloutState(f"{head} {total - updated} old replicas are pending termination...")
    if available < updated:
        return RolloutState(f"{head} {available} of {updated} updated replicas are available...")
    return RolloutState(f'deployment "{name}" successfully rolled out', done=True)


def get_stateful_set_state(obj: Object, status: Object) -> RolloutState:
    spec = obj["spec"]
    name = obj["metadata"]["name"]
    strategy = spec.get("updateStrategy") or {}
    if strategy.get("type") == "OnDelete":
        return RolloutState(
            f"statefulset {name} is updated as its pods are deleted (OnDelete): nothing to wait for", done=True
        )
    desired = spec.get("replicas", 1)
    ready = status.get("readyReplicas", 0)
    if ready < desired:
        return RolloutState(f"Waiting for {desired - ready} pods to be ready...")
    partition = (strategy.get("rollingUpdate") or {}).get("partition") or 0
    updated = status.get("updatedReplicas", 0)
    if partition:
        if updated < desired - partition:
            text = f"{updated} out of {desired - partition} new pods have been updated..."
            return RolloutState(f"Waiting for partitioned roll out to finish: {text}")
        return RolloutState(f"partitioned roll out complete: {updated} new pods have been updated...", done=True)
    if status.get("updateRevision") != status.get("currentRevision"):
        target = status.get("updateRevision", "")
        return RolloutState(
            f"waiting for statefulset rolling update to complete {updated} pods at revision {target}..."
        )
    current = status.get("currentReplicas", 0)
    return RolloutState(
        f"statefulset rolling update complete {current} pods at revision {status.get('currentRevision', '')}...",
        done=True,
    )


def get_daemon_set_state(obj: Object, status: Object) -> RolloutState:
    name = obj["metadata"]["name"]
    if (obj["spec"].get("updateStrategy") or {}).get("type") == "OnDelete":
        return RolloutState(
            f"daemon set {name} is updated as its pods are deleted (OnDelete): nothing to wait for", done=True
        )
    desired = status.get("desiredNumberScheduled", 0)
    updated = status.get("updatedNumberScheduled", 0)
    available = status.get("numberAvailable", 0)
    head = f'Waiting for daemon set "{name}" rollout to finish:'
    if updated < desired:
        return RolloutState(f"{head} {updated} out of {desired} new pods have been updated...")
    if available < desired:
        return RolloutState(f"{head} {available} of {desired} updated pods are available...")
    return RolloutState(f'daemon set "{name}" successfully rolled out', done=True)
