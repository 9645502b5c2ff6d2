"""The validating part of the plugin ServiceAccount: the Secrets that a pod may refer to.

A mirror pod may refer to none. If a ServiceAccount has the annotation ``kubernetes.io/enforce-mountable-secrets``, its
pods may refer only to the Secrets that the ServiceAccount lists.
"""

from collections.abc import Iterator

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.nodes.references import iter_pod_references
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

ENFORCE_ANNOTATION = "kubernetes.io/enforce-mountable-secrets"
TRUE_VALUES = ("1", "t", "T", "true", "True", "TRUE")
CONTAINER_LABELS = {
    "initContainers": "init container",
    "containers": "container",
    "ephemeralContainers": "ephemeral container",
}


def check_secret_references(mirror: ObjectMirror, write: Write) -> None:
    """Check a new pod, or the ephemeral containers of an existing pod. Raises Forbidden."""
    assert write.new is not None
    spec = write.new["spec"]
    if write.old is not None:
        spec = {key: spec.get(key) for key in ("serviceAccountName", "ephemeralContainers")}
    name = spec.get("serviceAccountName") or ""
    account = mirror.get(object_key("", "serviceaccounts", write.call.namespace, name))
    if account is None or (account["metadata"].get("annotations") or {}).get(ENFORCE_ANNOTATION) not in TRUE_VALUES:
        return
    for description, noun in _find_unlisted_secrets(spec, account):
        raise write.forbidden(
            f"{description} is not allowed because service account {name} does not reference that {noun}"
        )


def check_mirror_pod(write: Write, spec: Object) -> None:
    """Check that a mirror pod gives its node access to no credentials. Raises Forbidden."""
    if spec.get("serviceAccountName"):
        raise write.forbidden("a mirror pod may not reference service accounts")
    if any(name and resource == "secrets" for resource, name in iter_pod_references("", spec, {})):
        raise write.forbidden("a mirror pod may not reference secrets")
    for volume in spec.get("volumes") or ():
        if any("serviceAccountToken" in source for source in (volume.get("projected") or {}).get("sources") or ()):
            raise write.forbidden("a mirror pod may not use ServiceAccountToken volume projections")


def _find_unlisted_secrets(spec: Object, account: Object) -> Iterator[tuple[str, str]]:
    """A description of each reference that the account does not allow, and the noun for what it refers to."""
    mountable = {reference.get("name") for reference in account.get("secrets") or ()}
    for place, name in _iter_secret_uses(spec):
        if name not in mountable:
            yield f'{place} secret.secretName="{name}"', "secret"
    pullable = {reference.get("name") for reference in account.get("imagePullSecrets") or ()}
    for position, reference in enumerate(spec.get("imagePullSecrets") or ()):
        if reference.get("name") not in pullable:
            yield f'imagePullSecrets[{position}].name="{reference.get("name", "")}"', "imagePullSecret"


def _iter_secret_uses(spec: Object) -> Iterator[tuple[str, str]]:
    """The place and the name of each Secret in a volume or in the environment of a container."""
    for volume in spec.get("volumes") or ():
        if source := volume.get("secret"):
            yield "volume with", source.get("secretName", "")
    for field, label in CONTAINER_LABELS.items():
        for container in spec.get(field) or ():
            for variable in container.get("env") or ():
                if source := (variable.get("valueFrom") or {}).get("secretKeyRef"):
                    place = f"{label} {container['name']} with envVar {variable['name']} referencing"
                    yield place, source.get("name", "")
            for entry in container.get("envFrom") or ():
                if source := entry.get("secretRef"):
                    yield f"{label} {container['name']} with envFrom referencing", source.get("name", "")
