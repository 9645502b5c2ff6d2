"""Restores all objects of a dump, with every pod on the node where it was.

``recorded.restore`` lets the scheduler place all pods anew. Here pods, Jobs, ReplicaSets and Deployments are stored
with their uids, while their controllers wait. Other objects are created without owners, and workloads after the pods
that they adopt. At the end each object gets its owners back, and whatever the copy lacks is listed.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Container, Iterable, Sequence
from contextlib import asynccontextmanager
from functools import cache

from orchestrator.api.rules import find_rules
from orchestrator.api.volumes import BIND_COMPLETED, BOUND_BY_CONTROLLER
from orchestrator.apimachinery.encoded import Object, decode_part, encode_part
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import controller_of
from orchestrator.apiserver.storage import StoreClient
from orchestrator.client.kinds import CONTROLLERREVISIONS, PODS
from orchestrator.embedding.evidence import explain_state
from orchestrator.embedding.forks import stored
from orchestrator.embedding.forks.containers import can_resume, reset_status, translate_status
from orchestrator.embedding.forks.devices import restore_allocations
from orchestrator.embedding.forks.dump import Dump, decode_value
from orchestrator.embedding.forks.inventory import (
    get_builtin_kind,
    identify_object,
    list_missing_objects,
    select_copied_objects,
)
from orchestrator.embedding.forks.recorded import (
    SERVER_FIELDS,
    Skipped,
    apply_objects,
    format_title,
    sort_by_dependency,
    strip_generated_fields,
)
from orchestrator.embedding.unmet import is_ready
from orchestrator.embedding.verbs import ClusterVerbs, get_runtime

KEPT_KINDS = ("Deployment", "ReplicaSet")
"""An object of these kinds is stored with its uid and its status. Only one that has no uid is created."""
REVISED_KINDS = ("StatefulSet", "DaemonSet")
"""Workloads whose pods carry a hash of the template, which differs between implementations of Kubernetes."""
ADOPTING_KINDS = ("ResourceSlice", "ReplicaSet", "ReplicationController", *REVISED_KINDS)
"""Kinds that are created right after the pods."""
LATE_KINDS = ("Deployment", "CronJob", "HorizontalPodAutoscaler", "PodDisruptionBudget")
"""Kinds that are created once the pods are ready, because their controllers act on the readiness or on the time."""
RECORD_KINDS = ("ControllerRevision", "Lease")
"""Kinds that are stored as they are, like Events, unless the copy has made an object of the same name."""
ADMISSION_KINDS = ("LimitRange", "ResourceQuota", "MutatingAdmissionPolicyBinding", "ValidatingAdmissionPolicyBinding")
"""Kinds that are created after the pods, because a pod may be older than the rule that would change or refuse it."""
ORDERED_KINDS = ("Node", "Job", "Pod", *ADMISSION_KINDS, *ADOPTING_KINDS, *LATE_KINDS, *RECORD_KINDS)
REVISION_LABEL = "controller-revision-hash"
TOKEN_VOLUME = "kube-api-access-"
"""The name prefix of the token volume that the API server adds to each pod."""
TERMINAL_PHASES = ("Succeeded", "Failed")
START_SECONDS = 30.0
"""How long restored pods may take to become ready, besides the delays of their probes."""
POLL_SECONDS = 5.0
"""Interval between checks of pods that start, or whose node has no power."""
WorkloadId = tuple[str, str, str]
"""A kind, a namespace and a name."""


async def restore_in_place(cluster: ClusterVerbs, source: Dump | Iterable[Object]) -> list[Skipped]:
    """Restore the objects of a dump. Returns what was left out, and why."""
    runtime, dump = get_runtime(cluster), source if isinstance(source, Dump) else Dump(source)
    by_kind: dict[str, list[Object]] = defaultdict(list)
    for obj in dump.objects:
        by_kind[get_builtin_kind(obj)].append(obj)
    objects = select_copied_objects(dump.objects)
    skipped = await _create_in_order(cluster, objects, by_kind["ResourceClaim"])
    current_revisions = _list_current_revisions(by_kind["ControllerRevision"])
    objects = [obj for obj in objects if id(obj) not in current_revisions]
    storage = StoreClient(runtime.store)
    with runtime.let_time_pass():
        uids = await stored.map_uids(storage, dump.objects)
        records = (stored.replace_owners(obj, uids) for obj in objects if get_builtin_kind(obj) in RECORD_KINDS)
        await stored.put_objects(storage, records)
        skipped += await stored.amend_copies(storage, objects, uids)
        await cluster.settle()
        missing = list_missing_objects(objects, await stored.read_objects(storage))
        await stored.put_events(storage, dump.events, uids)  # Last, so that no earlier step has to read them.
    refused = {entry.what for entry in skipped}
    return [*skipped, *(entry for entry in missing if entry.what not in refused), *_list_rollouts(by_kind["Pod"])]


async def _create_in_order(cluster: ClusterVerbs, objects: list[Object], claims: list[Object]) -> list[Skipped]:
    """Create all objects but the records. ``claims`` are the ResourceClaims of the original."""
    runtime, storage = get_runtime(cluster), StoreClient(get_runtime(cluster).store)
    by_kind: dict[str, list[Object]] = defaultdict(list)
    kept: list[Object] = []
    for obj in objects:
        kind = get_builtin_kind(obj)
        (kept if kind in KEPT_KINDS and obj["metadata"].get("uid") else by_kind[kind]).append(obj)

    def select(*kinds: str) -> list[Object]:
        return [obj for kind in kinds for obj in by_kind[kind]]

    skipped = await _create_changed_objects(cluster, select(*(kind for kind in by_kind if kind not in ORDERED_KINDS)))
    hashes = await _find_template_hashes(cluster, select(*REVISED_KINDS))
    skipped += await _create_objects(cluster, select("Node"))
    await cluster.settle()
    jobs = [stored.replace_owners(job, {}) for job in select("Job")]
    uids = {obj["metadata"]["uid"]: obj["metadata"]["uid"] for obj in (*jobs, *kept)}
    pods = [_relabel_pod(stored.replace_owners(pod, uids), pod, hashes) for pod in select("Pod")]
    await _create_namespaces(cluster, [*kept, *pods])
    async with _pause_controller(cluster, "deployment"):
        async with _pause_controller(cluster, "replicaset"):
            with runtime.let_time_pass():
                await stored.put_objects(storage, (_prepare_kept_object(obj, uids) for obj in kept))
                # A Job keeps its uid and its progress. The Job controller must ignore the Job until the pods exist.
                held_jobs = ({**job, "spec": job["spec"] | {"managedBy": "podium/fork"}} for job in jobs)
                await stored.put_objects(storage, held_jobs)
                starting = await _store_pods(cluster, [pod for pod in pods if _is_admitted(pod)])
            new_pods = [pod for pod in pods if not _is_admitted(pod)]
            skipped += await _create_pods(cluster, new_pods)
            skipped += await restore_allocations(cluster, claims)
            skipped += await _create_objects(cluster, select(*ADMISSION_KINDS))
            await cluster.settle()
        skipped += await _create_objects(cluster, select(*ADOPTING_KINDS))
        skipped += await _wait_for_original_readiness(cluster, [*starting, *new_pods])
    with runtime.let_time_pass():
        await stored.put_objects(storage, jobs, replace=True)
    return skipped + await _create_objects(cluster, select(*LATE_KINDS))


@asynccontextmanager
async def _pause_controller(cluster: ClusterVerbs, name: str) -> AsyncIterator[None]:
    """After an exception the controller stays stopped, because the copy is then discarded."""
    runtime = get_runtime(cluster)
    with runtime.let_time_pass():
        await runtime.stop_controller(name)
    yield
    with runtime.let_time_pass():
        await runtime.start_controller(name)


def _prepare_kept_object(obj: Object, uids: dict[str, str]) -> Object:
    """Its deletion and its other owners follow when all objects exist."""
    copy = _add_defaults(stored.replace_owners(obj, uids))
    for field in ("deletionTimestamp", "deletionGracePeriodSeconds"):
        copy["metadata"].pop(field, None)
    return copy


def _add_defaults(obj: Object) -> Object:
    """The dump of an older cluster may lack a default."""
    copy = obj | {"metadata": dict(obj["metadata"]), "spec": decode_part(encode_part(obj["spec"]))}
    find_rules(identify_object(obj).group, obj["kind"]).default(copy)
    return copy


async def _create_changed_objects(cluster: ClusterVerbs, objects: Sequence[Object]) -> list[Skipped]:
    """Create the objects, except those that every new cluster has in the same form."""
    with get_runtime(cluster).let_time_pass():
        copies = await stored.read_objects(StoreClient(get_runtime(cluster).store))
    defaults = {key: _build_manifest(decode_value(copy.value)) for key, copy in copies.items()}
    changed = [obj for obj in objects if defaults.get(identify_object(obj)) != _build_manifest(obj)]
    return await _create_objects(cluster, changed)


def has_ended(pod: Object) -> bool:
    """Whether the pod has finished or is terminating."""
    return (pod.get("status") or {}).get("phase") in TERMINAL_PHASES or bool(pod["metadata"].get("deletionTimestamp"))


async def _create_objects(cluster: ClusterVerbs, objects: Sequence[Object]) -> list[Skipped]:
    volumes = {obj["metadata"]["name"] for obj in objects if get_builtin_kind(obj) == "PersistentVolume"}
    manifests = sort_by_dependency(_build_manifest(obj, volumes) for obj in objects)
    skipped = await apply_objects(cluster, manifests)
    # The address of a Service may be outside the copy's range. Such a Service gets a new address.
    refused = {entry.what for entry in skipped}
    services = [obj for obj in manifests if get_builtin_kind(obj) == "Service" and format_title(obj) in refused]
    retried = set(map(format_title, services))
    skipped = [entry for entry in skipped if entry.what not in retried]
    return skipped + await apply_objects(cluster, map(strip_generated_fields, services))


def _build_manifest(obj: Object, volumes: Container[str] = ()) -> Object:
    """The object as a request can create it. ``volumes`` are the names of the copy's PersistentVolumes."""
    omitted = (*SERVER_FIELDS, "ownerReferences", "deletionTimestamp", "deletionGracePeriodSeconds")
    meta = {name: value for name, value in obj["metadata"].items() if name not in omitted}
    manifest = {name: value for name, value in obj.items() if name != "status"} | {"metadata": meta}
    match get_builtin_kind(obj):
        case "Node":
            return strip_generated_fields({**obj, "metadata": meta})
        case "PersistentVolume" if obj["spec"].get("claimRef") and obj.get("status", {}).get("phase") == "Bound":
            claim = {name: obj["spec"]["claimRef"].get(name, "") for name in ("namespace", "name")}
            return manifest | {"spec": obj["spec"] | {"claimRef": claim}}
        case "PersistentVolumeClaim":
            annotations = (meta.get("annotations") or {}).items()
            meta["annotations"] = {
                name: value for name, value in annotations if name not in (BIND_COMPLETED, BOUND_BY_CONTROLLER)
            }
            return manifest if obj["spec"].get("volumeName") in volumes else strip_generated_fields(manifest)
        case _:
            return manifest


async def _find_template_hashes(cluster: ClusterVerbs, workloads: Sequence[Object]) -> dict[WorkloadId, str]:
    """The value of ``REVISION_LABEL`` for each workload's template, from a trial run without replicas and nodes."""
    trials = [_build_manifest(workload) for workload in workloads]
    for trial in trials:
        trial["metadata"].pop("finalizers", None)
        if trial["kind"] == "StatefulSet":
            trial["spec"] = trial["spec"] | {"replicas": 0}
    refused = {entry.what for entry in await apply_objects(cluster, trials)}
    await cluster.settle()
    hashes = {}
    for revision in (await cluster.client.list(CONTROLLERREVISIONS)).objects():
        if workload_id := _identify_controller(revision):
            hashes[workload_id] = revision["metadata"]["labels"].get(REVISION_LABEL, revision["metadata"]["name"])
    for trial in (trial for trial in trials if format_title(trial) not in refused):
        await cluster.delete(trial["kind"].lower(), trial["metadata"]["name"], namespace=trial["metadata"]["namespace"])
    return hashes


def _identify_controller(obj: Object) -> WorkloadId | None:
    """The object's controller, if it is one of ``REVISED_KINDS``."""
    owner = controller_of(obj["metadata"])
    if owner is None or owner["kind"] not in REVISED_KINDS or owner["apiVersion"] != "apps/v1":
        return None
    return owner["kind"], obj["metadata"]["namespace"], owner["name"]


def _relabel_pod(pod: Object, original: Object, hashes: dict[WorkloadId, str]) -> Object:
    """The pod with the label by which the copy of its workload considers it up to date."""
    workload_id = _identify_controller(original)
    if workload_id is None or workload_id not in hashes:
        return pod
    labels = (pod["metadata"].get("labels") or {}) | {REVISION_LABEL: hashes[workload_id]}
    return {**pod, "metadata": pod["metadata"] | {"labels": labels}}


async def _create_namespaces(cluster: ClusterVerbs, objects: Sequence[Object]) -> None:
    existing = {namespace.metadata.name for namespace in await cluster.list("namespaces")}
    for name in sorted({obj["metadata"]["namespace"] for obj in objects} - existing):
        await cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})


def _is_admitted(pod: Object) -> bool:
    """Such a pod is stored as it is, because today's rules may refuse or change it."""
    return bool(pod["metadata"].get("uid")) or has_ended(pod)


def _is_unbound(pod: Object) -> bool:
    """Unbound pods come last, or the scheduler would give them the room of the others."""
    return not pod["spec"].get("nodeName")


async def _store_pods(cluster: ClusterVerbs, pods: Sequence[Object]) -> list[Object]:
    """Store the pods, whose containers resume if they can. Returns the pods that start anew."""
    runtime, starting = get_runtime(cluster), []
    world, network = runtime.node_factory.simulation.world, runtime.components.network_builder

    @cache
    def list_addresses(node: str) -> list[str]:
        return list(filter(None, (network.get_node_address(node), network.get_node_ipv6(node))))

    def prepare_pod(pod: Object) -> Object:
        meta = pod["metadata"]
        resumes = "uid" in meta and "deletionTimestamp" not in meta and can_resume(pod, world.behaviours)
        if resumes:
            world.inherit_pod(meta["uid"], "" if has_ended(pod) else pod["status"].get("podIP", ""))
        if has_ended(pod):
            return pod
        if resumes:
            return translate_status(_add_defaults(pod), list_addresses(pod["spec"]["nodeName"]))
        starting.append(pod)
        return reset_status(_add_defaults(pod))

    await stored.put_objects(StoreClient(runtime.store), map(prepare_pod, sorted(pods, key=_is_unbound)))
    return starting


async def _create_pods(cluster: ClusterVerbs, pods: Sequence[Object]) -> list[Skipped]:
    skipped = []
    for pod in sorted(pods, key=_is_unbound):
        manifest = strip_generated_fields(pod) | {"spec": _remove_token_volume(pod["spec"])}
        try:
            await cluster.client.create(PODS, manifest, pod["metadata"]["namespace"])
        except StatusError as error:
            skipped.append(Skipped(format_title(pod), str(error)))
    return skipped


def _remove_token_volume(spec: Object) -> Object:
    """A pod's spec, including its node, without the token volume that the new API server adds itself."""

    def drop_token(volumes: Sequence[Object] | None) -> list[Object]:
        return [volume for volume in volumes or () if not volume["name"].startswith(TOKEN_VOLUME)]

    cleaned = {**spec, "volumes": drop_token(spec.get("volumes"))}
    for part in ("containers", "initContainers"):
        if part in spec:
            cleaned[part] = [
                {**container, "volumeMounts": drop_token(container.get("volumeMounts"))} for container in spec[part]
            ]
    return cleaned


async def _wait_for_original_readiness(cluster: ClusterVerbs, pods: Sequence[Object]) -> list[Skipped]:
    """Wait for the pods that are ready in the original: probes and mounts take their time. Lists those that fail."""
    await cluster.settle()
    ready = {format_title(pod): pod for pod in pods if is_ready(pod)}
    if not ready:
        return []
    end = cluster.age() + START_SECONDS + max(map(sum_probe_delays, ready.values()), default=0)
    while True:
        copies = {format_title({**pod, "kind": "Pod"}): pod for pod in (await cluster.client.list(PODS)).objects()}
        unready = {title: pod for title, pod in copies.items() if title in ready and not is_ready(pod)}
        if cluster.age() >= end or all(map(has_ended, unready.values())):
            return [
                Skipped(f"the readiness of {title}", await explain_state(get_runtime(cluster), PODS, pod))
                for title, pod in unready.items()
                if pod["status"].get("phase") != "Succeeded" and "deletionTimestamp" not in pod["metadata"]
            ]
        await cluster.advance(POLL_SECONDS)


def sum_probe_delays(pod: Object) -> int:
    """The longest time for which ``initialDelaySeconds`` can keep the pod from being ready."""
    containers = (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"])
    probes = (container.get(kind) or {} for container in containers for kind in ("startupProbe", "readinessProbe"))
    return sum(probe.get("initialDelaySeconds", 0) for probe in probes)


def _list_current_revisions(revisions: Iterable[Object]) -> set[int]:
    """The ``id`` of each workload's newest ControllerRevision, which the copy has created under its own hash."""
    ordered = sorted(revisions, key=lambda revision: revision["revision"])
    newest = {_identify_controller(revision): id(revision) for revision in ordered}
    return {revision_id for workload_id, revision_id in newest.items() if workload_id is not None}


def _list_rollouts(pods: Iterable[Object]) -> list[Skipped]:
    """The StatefulSets and DaemonSets whose pods have different templates."""
    hashes: dict[WorkloadId, set[str | None]] = defaultdict(set)
    for pod in pods:
        if (workload_id := _identify_controller(pod)) and not has_ended(pod):
            hashes[workload_id].add((pod["metadata"].get("labels") or {}).get(REVISION_LABEL))
    return [
        Skipped(f"the rollout of {kind.lower()} {namespace}/{name}", "the copy treats all its pods as up to date")
        for (kind, namespace, name), values in hashes.items()
        if len(values) > 1
    ]
