"""What the built-in provisioner needs to stand in for Rancher's local-path-provisioner, which kind and k3d have."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import mark_spec_index
from orchestrator.client.view import View

LOCAL_PATH_CLASS = "local-path"
LOCAL_PATH_PROVISIONER = "rancher.io/local-path"
BY_PROVISIONER = "provisioner"
LOCAL_PATH_FIELDS: Object = {
    "provisioner": LOCAL_PATH_PROVISIONER,
    "reclaimPolicy": "Delete",
    "volumeBindingMode": "WaitForFirstConsumer",
}
"""These fields are immutable, so they must be those of the real provisioner's manifest, which can then be applied."""


def asks_for_local_type(claim: View, storage_class: View) -> bool:
    """Whether the real provisioner would create a ``local`` volume. Velero skips ``hostPath`` volumes."""
    volume_type = claim.annotations.get("volumeType", storage_class.annotations.get("defaultVolumeType", ""))
    return storage_class.rest["provisioner"] == LOCAL_PATH_PROVISIONER and volume_type.lower() == "local"


@mark_spec_index
def index_by_provisioner(deployment: View) -> tuple[str, ...]:
    """Index the Deployments that run the real provisioner under its usual name, even if they have no pod yet."""
    is_real = b"local-path-provisioner" in deployment.encoded.rest and any(
        "local-path-provisioner" in container.get("image", "") and _has_usual_name(container)
        for container in deployment.spec["template"]["spec"]["containers"]
    )
    return (LOCAL_PATH_PROVISIONER,) if is_real else ()


def _has_usual_name(container: Object) -> bool:
    arguments = " ".join([*(container.get("command") or ()), *(container.get("args") or ())]).replace("=", " ").split()
    return "--provisioner-name" not in arguments or LOCAL_PATH_PROVISIONER in arguments
