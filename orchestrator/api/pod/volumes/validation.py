"""Validation of the volumes of a pod."""

from orchestrator.api.groups.core.persistent_sources import validate_inline_source, validate_iscsi_interface
from orchestrator.api.pod.volumes.claim_templates import check_ephemeral_template
from orchestrator.api.pod.volumes.files import (
    validate_descending_path,
    validate_file_items,
    validate_file_owner,
    validate_mode,
    validate_no_backsteps,
)
from orchestrator.api.pod.volumes.projected import validate_projected
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.value_validation import validate_driver_name, validate_required_format
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    forbidden,
    invalid,
    not_supported,
    required,
)
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain
from orchestrator.apimachinery.quantity import QuantityError, compare_quantities

_PLAIN = ("emptyDir", "projected")
_PERSISTENT_SOURCES = frozenset(
    (
        *("gcePersistentDisk", "awsElasticBlockStore", "iscsi", "glusterfs", "flocker", "rbd", "cinder", "cephfs"),
        *("quobyte", "fc", "flexVolume", "azureFile", "vsphereVolume", "photonPersistentDisk", "portworxVolume"),
        *("azureDisk", "storageos", "scaleIO"),
    )
)
"""The sources that have the same rules as in a PersistentVolume."""
MAX_DIRECTORY_MODE = 0o1777
_PULL_POLICIES = ("Always", "IfNotPresent", "Never")
SOURCES = (
    *("emptyDir", "hostPath", "gitRepo", "gcePersistentDisk", "awsElasticBlockStore", "secret", "nfs", "iscsi"),
    *("glusterfs", "flocker", "persistentVolumeClaim", "rbd", "cinder", "cephfs", "quobyte", "downwardAPI", "fc"),
    *("flexVolume", "configMap", "azureFile", "vsphereVolume", "photonPersistentDisk", "portworxVolume", "azureDisk"),
    *("storageos", "projected", "scaleIO", "csi", "ephemeral", "image"),
)
"""The volume sources in validation order. If a volume sets several, all but the first are refused."""
_HOST_PATH_TYPES = (
    "",
    "BlockDevice",
    "CharDevice",
    "Directory",
    "DirectoryOrCreate",
    "File",
    "FileOrCreate",
    "Socket",
)


def validate_volumes(volumes: list[Object], path: Path) -> tuple[dict[str, Object], list[FieldError]]:
    """Validates the volumes of a pod. Returns the valid volumes by name, and the errors in the others."""
    valid_volumes: dict[str, Object] = {}
    errors: list[FieldError] = []
    for position, volume in enumerate(volumes):
        name, volume_errors = volume.get("name") or "", _validate_volume_sources(volume, path.index(position))
        if not name:
            volume_errors.append(required(path.index(position).child("name")))
        elif texts := check_dns_label(name):
            volume_errors.extend(invalid(path.index(position).child("name"), name, text) for text in texts)
        if name in valid_volumes:
            volume_errors.append(duplicate(path.index(position).child("name"), name))
        if volume_errors:
            errors.extend(volume_errors)
        else:
            valid_volumes[name] = volume
    return valid_volumes, errors


def _validate_volume_sources(volume: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    sources = [key for key in volume if key != "name"]
    if len(sources) != 1:
        if not sources:
            return [required(path, "must specify a volume type")]
        sources = [key for key in SOURCES if key in volume]
    if sources[0] in _PERSISTENT_SOURCES:
        errors.extend(validate_inline_source(sources[0], volume[sources[0]], path))
        errors.extend(validate_iscsi_interface(volume, volume.get("name") or "", path.child("name")))
    elif sources[0] not in _PLAIN:
        _validate_source(sources[0], volume[sources[0]], path.child(sources[0]), errors)
    elif volume.get("emptyDir"):
        _validate_empty_dir(volume["emptyDir"], path.child("emptyDir"), errors)
    elif volume.get("projected"):
        errors.extend(validate_projected(volume["projected"], path.child("projected")))
    errors.extend(forbidden(path.child(key), "may not specify more than 1 volume type") for key in sources[1:])
    return errors


def _validate_empty_dir(source: Object, path: Path, errors: list[FieldError]) -> None:
    size = source.get("sizeLimit")
    try:
        if size is not None and compare_quantities(size, "0") < 0:
            errors.append(forbidden(path.child("sizeLimit"), "SizeLimit field must be a valid resource quantity"))
    except QuantityError as error:
        errors.append(invalid(path.child("sizeLimit"), size, str(error)))
    if not 0 <= (mode := source.get("mode") or 0) <= MAX_DIRECTORY_MODE:
        errors.append(invalid(path.child("mode"), mode, "must be a number between 0 and 01777 (octal), both inclusive"))


def _validate_source(kind: str, source: Object, path: Path, errors: list[FieldError]) -> None:
    if kind in ("configMap", "secret", "downwardAPI"):
        _validate_file_source(kind, source, path, errors)
    elif kind == "hostPath":
        _validate_host_path(source, path, errors)
    elif kind == "persistentVolumeClaim":
        if not source.get("claimName"):
            errors.append(required(path.child("claimName")))
    elif kind == "nfs":
        errors.extend(required(path.child(key)) for key in ("server", "path") if not source.get(key))
        if source.get("path") and not source["path"].startswith("/"):
            errors.append(invalid(path.child("path"), source["path"], "must be an absolute path"))
    elif kind == "csi":
        _validate_csi(source, path, errors)
    elif kind == "gitRepo":
        missing = [] if source.get("repository") else [required(path.child("repository"))]
        errors.extend(
            ratchet(missing + validate_descending_path(source.get("directory") or "", path.child("directory")))
        )
    elif kind == "image":
        if not source.get("reference"):
            errors.append(required(path.child("reference")))
        if source.get("pullPolicy") not in _PULL_POLICIES:
            errors.append(not_supported(path.child("pullPolicy"), source.get("pullPolicy"), _PULL_POLICIES))
    elif kind == "ephemeral":
        template, place = source.get("volumeClaimTemplate"), path.child("volumeClaimTemplate")
        errors.extend(check_ephemeral_template(template, place) if template else [required(place)])


def _validate_csi(source: Object, path: Path, errors: list[FieldError]) -> None:
    errors.extend(validate_driver_name(source.get("driver") or "", path.child("driver")))
    if (secret := source.get("nodePublishSecretRef")) is not None:
        place = path.child("name") if secret.get("name") else path.child("nodePublishSecretRef", "name")
        errors.extend(ratchet(validate_required_format(place, secret.get("name"), check_dns_subdomain)))


def _validate_file_source(kind: str, source: Object, path: Path, errors: list[FieldError]) -> None:
    if kind == "configMap" and not source.get("name"):
        errors.append(required(path.child("name")))
    if kind == "secret" and not source.get("secretName"):
        errors.append(required(path.child("secretName")))
    errors.extend(validate_mode(source, "defaultMode", path))
    errors.extend(validate_file_owner(source, "defaultUser", path))
    errors.extend(validate_file_items(kind, source, path))


def _validate_host_path(source: Object, path: Path, errors: list[FieldError]) -> None:
    target = source.get("path")
    if not target:
        errors.append(required(path.child("path")))
        return
    errors.extend(validate_no_backsteps(target, path.child("path")))
    if source.get("type", "") not in _HOST_PATH_TYPES:
        errors.append(not_supported(path.child("type"), source["type"], _HOST_PATH_TYPES))
