"""Sets the defaults of pods and pod templates in place."""

import re
from typing import Any

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import QuantityError, canonical_milli

DEFAULT_FILE_MODE = 0o644
"""File mode in volumes that are made from an object, such as a ConfigMap."""
TOKEN_SECONDS = 3600
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_IMAGE_CACHE_SIZE = 4096
_LABEL = r"[a-zA-Z0-9]+(?:-+[a-zA-Z0-9]+)*"
_REGISTRY = rf"(?:{_LABEL}(?:\.{_LABEL})*|\[[a-fA-F0-9:]+\])(?::[0-9]+)?"
_SEGMENT = r"[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*"
_DIGEST = r"sha256:[a-f0-9]{64}|sha384:[a-f0-9]{96}|sha512:[a-f0-9]{128}"
_match_latest_image = re.compile(
    rf"(?![a-f0-9]{{64}}$)(?:{_REGISTRY}/)?(?P<path>{_SEGMENT}(?:/{_SEGMENT})*)(?::latest(?:@(?:{_DIGEST}))?)?"
).fullmatch
"""A valid image reference with the tag ``latest``, written or implied. 64 hexadecimal digits are an image's id."""
MAX_REPOSITORY = 255
"""The length of an image's name without its registry."""


def default_pod(pod: Object) -> None:
    """Sets the defaults of a Pod, including those that pod templates do not get."""
    spec = pod.setdefault("spec", {})
    grace = spec.get("terminationGracePeriodSeconds")
    if grace is not None and grace < 0:
        spec["terminationGracePeriodSeconds"] = 1
    default_pod_spec(spec)
    for container in spec.get("containers") or ():
        _default_requests(container)
    for container in spec.get("initContainers") or ():
        _default_requests(container)
    if spec.get("hostNetwork"):
        _default_host_ports(spec)
    spec.setdefault("enableServiceLinks", True)
    status = pod.get("status")
    if status:
        default_pod_status(status)


def default_template(template: Object) -> None:
    """Sets the defaults of a PodTemplateSpec."""
    default_template_metadata(template)
    default_pod_spec(template.setdefault("spec", {}))


def default_template_metadata(template: Object) -> None:
    """Adds the zero values that Go writes in the metadata of a template, which no validation demands."""
    for owner in template.setdefault("metadata", {}).get("ownerReferences") or ():
        for key in ("apiVersion", "kind", "name", "uid"):
            owner.setdefault(key, "")


def default_pod_spec(spec: Object) -> None:
    """Sets the defaults that pods and pod templates share."""
    account = spec.get("serviceAccountName") or spec.get("serviceAccount")
    if account:
        spec["serviceAccountName"] = spec["serviceAccount"] = account
    if not spec.get("dnsPolicy"):
        spec["dnsPolicy"] = "ClusterFirst"
    if not spec.get("restartPolicy"):
        spec["restartPolicy"] = "Always"
    if spec.get("securityContext") is None:
        spec["securityContext"] = {}
    if spec.get("terminationGracePeriodSeconds") is None:
        spec["terminationGracePeriodSeconds"] = 30
    if not spec.get("schedulerName"):
        spec["schedulerName"] = "default-scheduler"
    for container in spec.get("containers") or ():
        _default_container(container)
    for container in spec.get("initContainers") or ():
        _default_container(container)
    for container in spec.get("ephemeralContainers") or ():
        _default_container(container)
    for volume in spec.get("volumes") or ():
        _default_volume(volume)
    for key in ("overhead",):
        if key in spec:
            canonicalize_quantities(spec[key])
    if "resources" in spec:
        canonicalize_resources(spec["resources"])


@bounded_cache(_IMAGE_CACHE_SIZE)
def default_pull_policy(image: str) -> str:
    """Returns the default pull policy: ``Always`` for an image with the tag ``latest`` or without tag and digest,
    otherwise ``IfNotPresent``."""
    match = _match_latest_image(image)
    if match is None:
        return "IfNotPresent"
    implied = 0 if "/" in image else len("library/")
    return "Always" if implied + len(match["path"]) <= MAX_REPOSITORY else "IfNotPresent"


def _default_container(container: Object) -> None:
    if not container.get("imagePullPolicy"):
        container["imagePullPolicy"] = default_pull_policy(container.get("image") or "")
    if not container.get("terminationMessagePath"):
        container["terminationMessagePath"] = "/dev/termination-log"
    if not container.get("terminationMessagePolicy"):
        container["terminationMessagePolicy"] = "File"
    resources = container.get("resources")
    if resources:
        canonicalize_resources(resources)
    else:
        container["resources"] = {}
    for port in container.get("ports") or ():
        if not port.get("protocol"):
            port["protocol"] = "TCP"
    for variable in container.get("env") or ():
        source = variable.get("valueFrom")
        if source:
            _default_env_source(source)
    for key in _PROBES:
        probe = container.get(key)
        if probe is not None:
            _default_probe(probe)
    lifecycle = container.get("lifecycle")
    if lifecycle:
        for key in ("postStart", "preStop"):
            _default_http_get((lifecycle.get(key) or {}).get("httpGet"))


def _default_env_source(source: Object) -> None:
    field = source.get("fieldRef")
    if field is not None and not field.get("apiVersion"):
        field["apiVersion"] = "v1"
    resource = source.get("resourceFieldRef")
    if resource is not None and not resource.get("divisor"):
        resource["divisor"] = "0"


def _default_probe(probe: Object) -> None:
    if not probe.get("timeoutSeconds"):
        probe["timeoutSeconds"] = 1
    if not probe.get("periodSeconds"):
        probe["periodSeconds"] = 10
    if not probe.get("successThreshold"):
        probe["successThreshold"] = 1
    if not probe.get("failureThreshold"):
        probe["failureThreshold"] = 3
    _default_http_get(probe.get("httpGet"))
    grpc = probe.get("grpc")
    if grpc is not None:
        grpc.setdefault("service", "")


def _default_http_get(action: Object | None) -> None:
    if action is None:
        return
    if not action.get("path"):
        action["path"] = "/"
    if not action.get("scheme"):
        action["scheme"] = "HTTP"


def canonicalize_quantities(amounts: Object | None) -> None:
    """Writes the quantities of a resource list in canonical form. Invalid ones are left for validation to report."""
    for name, amount in (amounts or {}).items():
        try:
            amounts[name] = canonical_milli(amount if isinstance(amount, str) else str(amount))  # type: ignore[index]
        except QuantityError:
            continue


def canonicalize_resources(resources: Object) -> None:
    """Writes limits and requests in canonical form."""
    canonicalize_quantities(resources.get("limits"))
    canonicalize_quantities(resources.get("requests"))


def _default_host_ports(spec: Object) -> None:
    """Sets the default host ports. Templates get none, because they would remain after ``hostNetwork`` is unset."""
    for container in [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]:
        for port in container.get("ports") or ():
            if not port.get("hostPort"):
                port["hostPort"] = port.get("containerPort", 0)


def _default_requests(container: Object) -> None:
    """Missing requests default to the limits."""
    limits = container["resources"].get("limits")
    if not limits:
        return
    requests = container["resources"].setdefault("requests", {})
    for name, amount in limits.items():
        requests.setdefault(name, amount)


def _default_volume(volume: Object) -> None:
    if len(volume) <= ("name" in volume):
        volume["emptyDir"] = {}
        return
    for source in ("configMap", "secret", "downwardAPI", "projected"):
        if (content := volume.get(source)) is not None:
            if content.get("defaultMode") is None:
                content["defaultMode"] = DEFAULT_FILE_MODE
            _default_volume_items(content)
            for projection in content.get("sources") or ():
                _default_projection(projection)
    for source, default in _SOURCE_DEFAULTS.items():
        if (content := volume.get(source)) is not None:
            for key, value in default.items():
                content.setdefault(key, value)
    empty = volume.get("emptyDir")
    if empty and empty.get("sizeLimit") is not None:
        canonicalize_quantity_field(empty, "sizeLimit")
    image = volume.get("image")
    if image is not None and not image.get("pullPolicy"):
        image["pullPolicy"] = default_pull_policy(image.get("reference") or "")
    claim = (volume.get("ephemeral") or {}).get("volumeClaimTemplate")
    if claim is not None:
        claim.setdefault("metadata", {})
        default_claim_spec(claim.setdefault("spec", {}))


_SOURCE_DEFAULTS: dict[str, dict[str, Any]] = {
    "hostPath": {"type": ""},
    "iscsi": {"iscsiInterface": "default"},
    "rbd": {"pool": "rbd", "user": "admin", "keyring": "/etc/ceph/keyring"},
    "scaleIO": {"storageMode": "ThinProvisioned", "fsType": "xfs"},
    "azureDisk": {"cachingMode": "ReadWrite", "fsType": "ext4", "readOnly": False, "kind": "Shared"},
}


def _default_volume_items(content: Object) -> None:
    for item in content.get("items") or ():
        _default_env_source(item)


def _default_projection(projection: Object) -> None:
    token = projection.get("serviceAccountToken")
    if token is not None and token.get("expirationSeconds") is None:
        token["expirationSeconds"] = TOKEN_SECONDS
    downward = projection.get("downwardAPI")
    if downward is not None:
        _default_volume_items(downward)


def canonicalize_quantity_field(holder: Object, key: str) -> None:
    """Writes one quantity field in canonical form. An invalid one is left for validation to report."""
    amount = holder[key]
    try:
        holder[key] = canonical_milli(amount if isinstance(amount, str) else str(amount))
    except QuantityError:
        return


def default_claim_spec(spec: Object) -> None:
    """Sets the defaults in the spec of a PersistentVolumeClaim or of its template."""
    if spec.get("volumeMode") is None:
        spec["volumeMode"] = "Filesystem"
    if spec.get("resources"):
        canonicalize_resources(spec["resources"])
    else:
        spec["resources"] = {}


def default_pod_status(status: Object) -> None:
    """Makes ``podIPs`` agree with ``podIP``. If they differ, ``podIP`` wins."""
    address, addresses = status.get("podIP"), status.get("podIPs")
    if address and (not addresses or addresses[0].get("ip") != address):
        status["podIPs"] = [{"ip": address}]
    elif addresses and not address:
        status["podIP"] = addresses[0].get("ip", "")
