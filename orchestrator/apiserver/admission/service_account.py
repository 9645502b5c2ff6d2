"""ServiceAccount: gives each pod a service account and mounts the token of the account."""

import hashlib

from orchestrator.api.reason import Reason
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import MIRROR
from orchestrator.apiserver.admission.secret_references import check_mirror_pod
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

MOUNT_PATH = "/var/run/secrets/kubernetes.io/serviceaccount"
TOKEN_SECONDS = 3607
"""The lifetime of a mounted token. Kubernetes uses the same unusual value to tell tokens that admission added from
tokens that a user requested."""
_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"


def set_service_account(mirror: ObjectMirror, write: Write) -> None:
    obj = write.new
    assert obj is not None
    if MIRROR in (obj["metadata"].get("annotations") or {}):
        check_mirror_pod(write, obj["spec"])
        return
    namespace = write.call.namespace
    spec = obj["spec"]
    name = spec.get("serviceAccountName") or "default"
    spec["serviceAccountName"] = spec["serviceAccount"] = name
    account = mirror.get(object_key("", "serviceaccounts", namespace, name))
    if account is None:
        reason = f'error looking up service account {namespace}/{name}: serviceaccount "{name}" not found'
        remedy = f"Correct the name, or: kubectl create serviceaccount -n {namespace} {name}"
        raise write.forbidden(reason, Reason("the pod names that account", "spec.serviceAccountName", remedy=remedy))
    if _should_mount_token(spec, account):
        _mount_token(spec, namespace, name)
    if not spec.get("imagePullSecrets") and account.get("imagePullSecrets"):
        spec["imagePullSecrets"] = account["imagePullSecrets"]


def _should_mount_token(spec: Object, account: Object) -> bool:
    automount = spec.get("automountServiceAccountToken")
    if automount is None:
        automount = account.get("automountServiceAccountToken")
    return automount is not False


def token_volume_name(namespace: str, account: str) -> str:
    """The token volume's name. It depends only on the account, so that the pods of one template have equal specs."""
    digest = hashlib.sha256(f"{namespace}/{account}".encode()).digest()
    return "kube-api-access-" + "".join(_ALPHABET[byte % len(_ALPHABET)] for byte in digest[:5])


def _mount_token(spec: Object, namespace: str, account: str) -> None:
    volumes = spec.get("volumes") or []
    name = next((name for volume in volumes if (name := volume.get("name") or "").startswith("kube-api-access-")), "")
    has_volume, name, needed = bool(name), name or token_volume_name(namespace, account), False
    for kind in ("initContainers", "containers"):
        containers = spec.get(kind)
        if not containers:
            continue
        finished = []
        for container in containers:
            mounts = container.get("volumeMounts") or []
            if any(mount.get("mountPath") == MOUNT_PATH for mount in mounts):
                finished.append(container)
                continue
            needed = True
            mount = {"name": name, "readOnly": True, "mountPath": MOUNT_PATH}
            finished.append(container | {"volumeMounts": [*mounts, mount]})
        spec[kind] = finished
    if needed and not has_volume:
        spec["volumes"] = [*volumes, build_token_volume(name)]


def build_token_volume(name: str) -> Object:
    namespace = {"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}}
    return {
        "name": name,
        "projected": {
            "sources": [
                {"serviceAccountToken": {"expirationSeconds": TOKEN_SECONDS, "path": "token"}},
                {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
                {"downwardAPI": {"items": [namespace]}},
            ],
            "defaultMode": 420,
        },
    }
