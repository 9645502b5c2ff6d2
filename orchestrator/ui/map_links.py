"""The objects that an object refers to by name. The rules of ``podium why`` and of the router judge each reference."""

from collections.abc import Iterator
from functools import partial

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import HORIZONTALPODAUTOSCALERS, PERSISTENTVOLUMECLAIMS, SECRETS, SERVICES, Kind
from orchestrator.diagnostics.scheduling import report_missing_claim
from orchestrator.diagnostics.search import RootCause, Search, Subject, get_object, is_missing
from orchestrator.diagnostics.service import explain_ingress_backend, explain_missing_certificate, list_ingress_backends
from orchestrator.diagnostics.sources import (
    SourceReference,
    explain_missing_source,
    iter_environment_sources,
    iter_volume_sources,
)
from orchestrator.diagnostics.storage import volume_claim_name
from orchestrator.diagnostics.text import object_title
from orchestrator.diagnostics.workloads.replicas import WORKLOAD_KINDS
from orchestrator.network.gateway_api.attachment import check_service_port, iter_backends
from orchestrator.network.gateway_api.cluster_info import parse_reference


class Reference(msgspec.Struct, frozen=True):
    kind: Kind
    name: str
    check: partial[Search[RootCause | None]] | None = None
    """Says why the reference is broken. It needs the permission to read the target. None for an optional reference."""


def iter_ingress_references(ingress: Object) -> Iterator[Reference]:
    for _, backend in list_ingress_backends(ingress):
        yield Reference(SERVICES, backend["name"], partial(explain_ingress_backend, ingress, backend))
    for tls in ingress["spec"].get("tls") or ():
        if secret := tls.get("secretName"):
            yield Reference(SECRETS, secret, partial(explain_missing_certificate, ingress, secret))


def iter_route_references(owner: Subject, route: Object) -> Iterator[Reference]:
    """The Services in the route's own namespace. The conditions of the route report on its other backends."""
    for backend in iter_backends(route):
        target = parse_reference(backend, owner.namespace, "Service")
        if (target.group, target.kind, target.namespace) == ("", "Service", owner.namespace):
            yield Reference(SERVICES, target.name, partial(_check_backend, owner, backend))


def iter_autoscaler_references(autoscaler: Object) -> Iterator[Reference]:
    """The target, if it has a built-in kind. The conditions of the autoscaler report on any other target."""
    target = autoscaler["spec"]["scaleTargetRef"]
    for kind in WORKLOAD_KINDS:
        if (kind.group, kind.kind) == (target.get("apiVersion", "").rpartition("/")[0], target["kind"]):
            yield Reference(kind, target["name"], partial(_check_scale_target, autoscaler, kind, target["name"]))


def iter_pod_references(owner: Subject, pod: Object) -> Iterator[Reference]:
    """The references of a pod or a pod template of the workload ``owner``."""
    spec = pod["spec"]
    for optional in (False, True):
        sources = list(iter_volume_sources(pod, optional=optional))
        for container in (*(spec.get("initContainers") or ()), *spec["containers"]):
            sources += iter_environment_sources(container, optional=optional)
        for source in sources:
            if not source.is_provided:
                yield Reference(source.kind, source.name, None if optional else partial(_check_source, owner, source))
    for secret in spec.get("imagePullSecrets") or ():
        yield Reference(SECRETS, secret.get("name", ""))  # A node tries to pull without a Secret that is missing.
    for volume in spec.get("volumes") or ():
        if name := volume_claim_name(pod, volume):
            check = None if "ephemeral" in volume else partial(_check_claim, owner, volume, name)
            yield Reference(PERSISTENTVOLUMECLAIMS, name, check)


def _check_backend(owner: Subject, backend: Object) -> Search[RootCause | None]:
    service = yield from get_object(SERVICES, backend["name"], owner.namespace)
    error = check_service_port(f"service/{backend['name']}", service, backend.get("port"))
    if error is None:
        return None
    return RootCause(f"{owner.title}: {error.message} (backendRefs)", "Correct the backend or the Service.")


def _check_scale_target(autoscaler: Object, kind: Kind, name: str) -> Search[RootCause | None]:
    target = Subject(kind, autoscaler["metadata"]["namespace"], name)
    if not (yield from is_missing(kind, name, target.namespace)):
        return None
    title = object_title(HORIZONTALPODAUTOSCALERS, autoscaler)
    return RootCause(
        f"{title} scales {target.title}, which does not exist (spec.scaleTargetRef)",
        f"Create {target.title}, or correct the reference.",
    )


def _check_source(owner: Subject, source: SourceReference) -> Search[RootCause | None]:
    reason = yield from explain_missing_source([source], owner.namespace)
    return None if reason is None else RootCause(f"{owner.title}: {reason.clause}", reason.remedy)


def _check_claim(owner: Subject, volume: Object, name: str) -> Search[RootCause | None]:
    if (yield from is_missing(PERSISTENTVOLUMECLAIMS, name, owner.namespace)):
        return report_missing_claim(owner.title, owner.namespace, volume, name)
    return None
