"""Draws the edits and faults of a history, and performs them."""

from typing import NamedTuple

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import WELL_KNOWN, Kind
from orchestrator.embedding.faults import Compact, Lag
from tests.histories.network import GATEWAY_KINDS
from tests.histories.network_objects import NetworkObjectSource
from tests.histories.objects import NAMES, NAMESPACES, RBAC

RBAC_KINDS = (
    Kind(RBAC, "v1", "clusterroles", "ClusterRole", False),
    Kind(RBAC, "v1", "rolebindings", "RoleBinding", True),
)
KINDS = {kind.resource: kind for kind in WELL_KNOWN + RBAC_KINDS} | GATEWAY_KINDS
THEMES = {
    "placement": "nodes nodes pods pods pods pods pods replicasets namespaces",
    "crowd": "nodes nodes pods pods replicasets",
    "workloads": "nodes pods pods deployments replicasets jobs poddisruptionbudgets resourcequotas",
    "sets": "nodes pods pods statefulsets daemonsets controllerrevisions persistentvolumeclaims poddisruptionbudgets",
    "volumes": "nodes pods pods storageclasses persistentvolumes persistentvolumes persistentvolumeclaims",
    "devices": "nodes pods pods deviceclasses resourceslices resourceclaims resourceclaimtemplates",
    "accounts": "namespaces serviceaccounts configmaps clusterroles clusterroles rolebindings",
    "services": "nodes pods pods services services endpoints endpointslices networkpolicies namespaces",
    "ingresses": "ingressclasses ingresses ingresses ingresses secrets secrets",
    "gateways": "gatewayclasses gateways httproutes referencegrants services endpointslices secrets namespaces",
}
"""The resources that the histories of each theme edit. A repeated resource is edited more often."""
EDITS = 22
FINALIZER = "example.com/hold"


class NoObject(Exception):
    """No object of the resource exists that an edit could change."""


class Edit(NamedTuple):
    verb: str
    resource: str
    target: float
    """Selects one of the existing objects, as a fraction of their list."""
    argument: object
    pause_seconds: float = 0.0


def get_theme(seed):
    return list(THEMES)[seed % len(THEMES)]


def draw_history(seed):
    source = NetworkObjectSource(seed)
    source.theme = get_theme(seed)
    resources = THEMES[source.theme].split()
    history = [
        Edit("apply", resource, 0, _draw_object(source, resource, name))
        for resource in resources
        for name in source.sample(NAMES, 3 if source.theme == "crowd" else 2)
        if hasattr(source, f"draw_{resource}")
    ]
    history[-1] = history[-1]._replace(pause_seconds=source.pick(0, 3, 3))
    for resource in source.choices(resources, k=EDITS):
        verb, argument = _draw_change(source, resource)
        history.append(Edit(verb, resource, source.random(), argument, source.pick(0, 0.01, 0.5, 2)))
    return history


def _draw_object(source, resource, name):
    kind, fields = KINDS[resource], getattr(source, f"draw_{resource}")(name)
    names = {"namespaces": source.draw_namespace(), "pods": f"{name}-{source.randrange(4)}"}
    metadata = {"name": names.get(resource, name), "labels": source.draw_labels(), **fields.get("metadata", {})}
    metadata |= {"namespace": source.draw_namespace()} if kind.namespaced else {}
    return {"apiVersion": kind.api_version, "kind": kind.kind, **fields, "metadata": metadata}


def _draw_change(source, resource):
    writer = source.pick("system:kube-scheduler", "system:serviceaccount:*")
    labels = source.pick(source.draw_labels(), source.draw_labels(), {"team": None, "app": None})
    choices = [
        (4, "patch", {"metadata": {"labels": labels}}),
        (1, "patch", {"metadata": {"ownerReferences": None}}),
        (1, "blind", None),
        (1, source.pick("lag", "refuse", "lose", "delay"), writer),
    ]
    if resource != "namespaces" or source.theme == "accounts":
        choices += [
            (3, "delete", source.pick("Background", "Background", "Foreground", "Orphan")),
            (1, "hold", None),
            (2, "recreate", source.pick("seen", "unseen")),
        ]
    if hasattr(source, f"draw_{resource}"):
        obj = _draw_object(source, resource, source.draw_name())
        choices += [(4, "apply", obj), (0 if resource == "namespaces" else 2, "replace", obj)]
    if hasattr(source, f"patch_{resource}"):
        choices.append((4, "patch", getattr(source, f"patch_{resource}")()))
    if resource == "pods":
        choices += [(1, "evict", None), (1, "resize", source.pick("50m", "1"))]
    return source.choices(choices, [weight for weight, _, _ in choices])[0][1:]


async def perform_edit(cluster, edit):
    """Returns the namespace and name of the edited object. Raises ``StatusError`` if the edit is refused."""
    kind, faults = KINDS[edit.resource], cluster.faults
    match edit.verb:
        case "blind":
            await _hide_changes(cluster, kind)
        case "lag":
            await faults.do(Lag(1.0, kind.label))
        case "refuse":
            await faults.refuse(500, edit.argument, verb="create,update,patch,delete", times=3)
        case "lose":
            await faults.time_out(0.5, edit.argument, applied=True, verb="create,update,patch,delete", times=2)
        case "delay":
            await faults.delay(0.4, edit.argument)
        case "apply":
            await cluster.client.apply(kind, edit.argument, force=True)
        case "replace":
            await _replace_object(cluster, kind, edit.argument)
        case _:
            objects = [item for item in (await cluster.client.list(kind)).items if _is_editable(item.decode_metadata())]
            if not objects:
                raise NoObject(edit.resource)
            obj = objects[int(edit.target * len(objects))].decode()
            await _change_object(cluster, kind, obj, edit)
            return f"{obj['metadata'].get('namespace', '')}/{obj['metadata']['name']}"
    return ""


def _is_editable(metadata):
    name = metadata.get("namespace") or metadata["name"]
    return name in NAMES + NAMESPACES or name.startswith("pvc-")


async def _change_object(cluster, kind, obj, edit):
    client, metadata = cluster.client, obj["metadata"]
    address = kind, metadata["name"], metadata.get("namespace", "")
    match edit.verb:
        case "patch":
            await client.patch(*address, edit.argument, subresource="status" if "status" in edit.argument else "")
        case "delete":
            await client.delete(*address, propagation=edit.argument)
        case "hold":  # Leaves the object terminating, or ends that state.
            finalizers = sorted({*metadata.get("finalizers", ())} ^ {FINALIZER})
            await client.patch(*address, {"metadata": {"finalizers": finalizers}})
            if FINALIZER in finalizers:
                await client.delete(*address)
        case "recreate":
            if edit.argument == "unseen":
                await _hide_changes(cluster, kind)
            kept = {field: metadata[field] for field in ("name", "namespace", "labels") if field in metadata}
            await _replace_object(cluster, kind, {**obj, "metadata": kept})
        case "evict":
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": metadata["name"]}}
            await client.create_sub(*address, "eviction", eviction)
        case "resize":
            containers = [{**obj["spec"]["containers"][0], "resources": {"requests": {"cpu": edit.argument}}}]
            await client.patch(*address, {"spec": {"containers": containers}}, subresource="resize")


async def _replace_object(cluster, kind, obj):
    try:
        await cluster.client.delete(
            kind, obj["metadata"]["name"], obj["metadata"].get("namespace", ""), grace_seconds=0
        )
    except StatusError as error:
        if error.code != 404:
            raise
    if kind.resource.startswith(("persistent", "namespaces")):  # A controller must remove a finalizer first.
        await cluster.advance(1)
    await cluster.client.create(kind, obj)


async def _hide_changes(cluster, kind):
    """Until ``end_faults``, watchers miss all changes. Their next list shows only the result."""
    await cluster.faults.refuse(503, verb="watch", path=kind.resource)
    await cluster.faults.cut_watches(kind.resource)


async def end_faults(cluster):
    await cluster.faults.do(Compact())
    await cluster.faults.heal()
