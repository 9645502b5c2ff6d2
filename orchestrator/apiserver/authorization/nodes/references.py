"""The objects that a pod or a persistent volume refers to by name."""

from collections.abc import Iterable, Iterator

from orchestrator.apimachinery.encoded import Object

ObjectReference = tuple[str, str]
"""A resource and the name of an object in the pod's namespace."""

SECRET_REF = ("cephfs", "cinder", "flexVolume", "iscsi", "rbd", "scaleIO", "storageos")
"""Volume types that name a Secret in ``secretRef``."""
CSI_SECRETS = ("nodePublishSecretRef", "nodeStageSecretRef", "nodeExpandSecretRef")
"""The Secrets of a CSI volume that kubelets read; the others are for the controllers of the driver."""
WITHOUT_API = (
    frozenset(("awsElasticBlockStore", "azureDisk", "downwardAPI", "emptyDir", "fc", "flocker", "gcePersistentDisk"))
    | frozenset(("gitRepo", "hostPath", "image", "nfs", "photonPersistentDisk", "portworxVolume", "quobyte"))
    | frozenset(("vsphereVolume", *SECRET_REF))
)
"""Volume types that refer to no API object, except through a ``secretRef``."""


def iter_pod_references(name: str, spec: Object, status: Object) -> Iterator[ObjectReference]:
    """Every object that the kubelet needs for the pod."""
    if account := spec.get("serviceAccountName"):
        yield "serviceaccounts", account
    for secret in spec.get("imagePullSecrets") or ():
        yield "secrets", secret.get("name", "")
    for kind in ("initContainers", "containers", "ephemeralContainers"):
        for container in spec.get(kind) or ():
            yield from _iter_env_references(container)
    for volume in spec.get("volumes") or ():
        yield from _iter_volume_references(name, volume)
    yield from _iter_claim_references(spec, status)


def _iter_env_references(container: Object) -> Iterator[ObjectReference]:
    for source in container.get("envFrom") or ():
        for key, resource in (("secretRef", "secrets"), ("configMapRef", "configmaps")):
            if key in source:
                yield resource, (source[key] or {}).get("name", "")
    for variable in container.get("env") or ():
        value_source = variable.get("valueFrom") or {}
        for key, resource in (("secretKeyRef", "secrets"), ("configMapKeyRef", "configmaps")):
            if key in value_source:
                yield resource, (value_source[key] or {}).get("name", "")


def _iter_volume_references(pod: str, volume: Object) -> Iterator[ObjectReference]:
    if source := volume.get("secret"):
        yield "secrets", source.get("secretName", "")
    if source := volume.get("configMap"):
        yield "configmaps", source.get("name", "")
    if source := volume.get("azureFile"):
        yield "secrets", source.get("secretName", "")
    if source := volume.get("persistentVolumeClaim"):
        yield "persistentvolumeclaims", source.get("claimName", "")
    if volume.get("ephemeral"):
        yield "persistentvolumeclaims", f"{pod}-{volume.get('name', '')}"
    if source := volume.get("csi"):
        yield "secrets", (source.get("nodePublishSecretRef") or {}).get("name", "")
    for kind in SECRET_REF:
        if source := volume.get(kind):
            yield "secrets", (source.get("secretRef") or {}).get("name", "")
    for part in (volume.get("projected") or {}).get("sources") or ():
        yield "secrets", (part.get("secret") or {}).get("name", "")
        yield "configmaps", (part.get("configMap") or {}).get("name", "")


def _iter_claim_references(spec: Object, status: Object) -> Iterator[ObjectReference]:
    """The ResourceClaims of the pod: named in its spec, or created for it and named in its status."""
    generated = {
        entry.get("name"): entry.get("resourceClaimName") for entry in status.get("resourceClaimStatuses") or ()
    }
    for claim in spec.get("resourceClaims") or ():
        yield "resourceclaims", claim.get("resourceClaimName") or generated.get(claim.get("name")) or ""
    yield "resourceclaims", (status.get("extendedResourceClaimStatus") or {}).get("resourceClaimName") or ""


def iter_volume_secrets(spec: Object) -> Iterator[tuple[str, str]]:
    """The namespace and name of each Secret that a kubelet needs for a persistent volume."""
    claimed = (spec.get("claimRef") or {}).get("namespace", "")
    if source := spec.get("azureFile"):
        yield source.get("secretNamespace") or claimed, source.get("secretName", "")
    for kind in SECRET_REF:
        secret = (spec.get(kind) or {}).get("secretRef")
        if secret:
            yield secret.get("namespace") or claimed, secret.get("name", "")
    for kind in CSI_SECRETS:
        secret = (spec.get("csi") or {}).get(kind)
        if secret:
            yield secret.get("namespace", ""), secret.get("name", "")


def find_api_reference(pod: Object) -> str:
    """Names the first API resource that the pod refers to; "" if there is none. A mirror pod must have no such
    reference, because its node would get access to the object."""
    spec = pod.get("spec") or {}
    for resource, name in iter_pod_references("", spec, {}):
        if name and resource in ("serviceaccounts", "secrets", "configmaps"):
            return resource
    if spec.get("resourceClaims"):
        return "resourceclaims"
    return next(
        (description for volume in spec.get("volumes") or () if (description := _describe_api_volume(volume))), ""
    )


def _describe_api_volume(volume: Object) -> str:
    for kind in _list_volume_types(volume):
        if kind in WITHOUT_API:
            continue
        if kind != "projected":
            return API_VOLUMES.get(kind, f"{kind} volumes")
        for part in (volume["projected"] or {}).get("sources") or ():
            for source in part:
                if source != "downwardAPI":
                    return API_SOURCES.get(source, f"{source} sources")
    return ""


def _list_volume_types(volume: Object) -> Iterable[str]:
    return [key for key, value in volume.items() if key != "name" and value is not None]


API_VOLUMES = {
    "configMap": "configmaps (via configmap volumes)",
    "secret": "secrets (via secret volumes)",
    "csi": "csidrivers (via CSI volumes)",
    "glusterfs": "endpoints (via glusterFS volumes)",
    "persistentVolumeClaim": "persistentvolumeclaims",
    "ephemeral": "persistentvolumeclaims (via ephemeral volumes)",
    "azureFile": "secrets (via azureFile volumes)",
}
API_SOURCES = {
    "configMap": "configmaps (via projected volumes)",
    "secret": "secrets (via projected volumes)",
    "serviceAccountToken": "serviceaccounts (via projected volumes)",
    "clusterTrustBundle": "clustertrustbundles",
    "podCertificate": "podcertificates",
}
