"""Defaults and validation of the source of a PersistentVolume: where its data is."""

import re
from collections.abc import Callable, Iterator

from orchestrator.api.pod.volumes.files import validate_no_backsteps
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.value_validation import validate_driver_name
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain

Errors = Iterator[FieldError]
MAX_ISCSI_INTERFACE_BYTES = 64
MAX_UNIT = 255
"""The highest number of a partition or a logical unit."""
SOURCES: dict[str, tuple[str, ...]] = {
    "hostPath": ("path",),
    "gcePersistentDisk": ("pdName",),
    "awsElasticBlockStore": ("volumeID",),
    "glusterfs": ("endpoints", "path"),
    "flocker": (),
    "nfs": ("server", "path"),
    "rbd": ("monitors", "image"),
    "quobyte": ("volume",),
    "cephfs": ("monitors",),
    "iscsi": ("targetPortal", "iqn"),
    "cinder": ("volumeID",),
    "fc": (),
    "flexVolume": ("driver",),
    "azureFile": ("secretName", "shareName"),
    "vsphereVolume": ("volumePath",),
    "photonPersistentDisk": ("pdID",),
    "portworxVolume": ("volumeID",),
    "azureDisk": ("diskName", "diskURI"),
    "scaleIO": ("gateway", "system", "volumeName"),
    "local": ("path",),
    "storageos": ("volumeName",),
    "csi": ("driver", "volumeHandle"),
}
"""The sources in validation order, with their required fields. Of several, all but the first are refused."""
_DEFAULTS: dict[str, Object] = {
    "hostPath": {"type": ""},
    "iscsi": {"iscsiInterface": "default", "lun": 0},
    "rbd": {"pool": "rbd", "user": "admin", "keyring": "/etc/ceph/keyring"},
    "scaleIO": {"storageMode": "ThinProvisioned", "fsType": "xfs", "secretRef": None},
    "azureDisk": {"cachingMode": "ReadWrite", "fsType": "ext4", "readOnly": False, "kind": "Shared"},
    "azureFile": {"secretNamespace": None},
}
_MOUNT_OPTIONS = "volume.beta.kubernetes.io/mount-options"
_WITHOUT_MOUNT_OPTIONS = (
    "hostPath",
    "flocker",
    "fc",
    "flexVolume",
    "portworxVolume",
    "scaleIO",
    "local",
    "storageos",
    "csi",
)
_HOST_TYPES = ("", "BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate", "File", "FileOrCreate", "Socket")
_AZURE_CHOICES = {"cachingMode": ("None", "ReadOnly", "ReadWrite"), "kind": ("Dedicated", "Managed", "Shared")}
_MANAGED_DISK = "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}"
_BLOB_DISK = "https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd"
_is_iscsi_name = re.compile(
    r"iqn\.\d{4}-\d\d\.[-.a-zA-Z0-9]+:[^,;*&$|\s]+|eui.[a-zA-Z0-9]{16}|naa.[a-zA-Z0-9]{32}"
).fullmatch
_is_host_and_port = re.compile(r"(\[[^\[\]]*\]|[^:\[\]]*):[^:\[\]]*").fullmatch


def copy_defaulted_sources(spec: Object) -> dict[str, Object]:
    """Copies of the sources in a volume's spec, with their defaults."""
    return {key: _DEFAULTS.get(key, {}) | spec[key] for key in SOURCES if spec.get(key) is not None}


def validate_volume_source(spec: Object, path: Path) -> list[FieldError]:
    sources = list(copy_defaulted_sources(spec))
    if not sources:
        return [required(path, "must specify a volume type")]
    kind = sources[0]
    source, place = spec[kind], path.child("persistentDisk" if kind == "gcePersistentDisk" else kind)
    errors = [required(place.child(key)) for key in SOURCES[kind] if not source.get(key)]
    if kind in _SOURCE_VALIDATORS:
        errors.extend(_SOURCE_VALIDATORS[kind](source, place))
    others = ("cephFS" if key == "cephfs" else key for key in sources[1:])
    return errors + [forbidden(path.child(key), "may not specify more than 1 volume type") for key in others]


def validate_inline_source(kind: str, source: Object, path: Path) -> list[FieldError]:
    """Validates a source in the volume of a pod, which is at ``path``. Its Secret is in the pod's namespace."""
    errors = validate_volume_source({kind: source}, path)
    optional_keys = ("name", "namespace") if kind == "iscsi" else ("namespace",)
    fields = [str(path.child(kind, "secretRef", key)) for key in optional_keys]
    return [error for error in errors if error.field not in fields]


def validate_iscsi_interface(volume: Object, name: str, path: Path) -> list[FieldError]:
    """An iSCSI volume with its own initiator gets an interface that is named after the volume and its portal."""
    source = volume.get("iscsi") or {}
    if (
        "initiatorName" not in source
        or len(f"{name}:{source.get('targetPortal', '')}".encode()) <= MAX_ISCSI_INTERFACE_BYTES
    ):
        return []
    text = f"<volume name>:<iscsi.targetPortal> must be under {MAX_ISCSI_INTERFACE_BYTES} characters"
    return ratchet([invalid(path, name, f"Total length of {text} if iscsi.initiatorName is specified.")])


def validate_mount_annotation(volume: Object) -> list[FieldError]:
    annotations, spec = volume["metadata"].get("annotations") or {}, volume.get("spec") or {}
    if _MOUNT_OPTIONS not in annotations or spec.keys().isdisjoint(_WITHOUT_MOUNT_OPTIONS):
        return []
    return ratchet(
        [forbidden(f"metadata.annotations.{_MOUNT_OPTIONS}", "may not specify mount options for this volume type")]
    )


def _validate_local_path(source: Object, path: Path) -> Errors:
    if source.get("path"):
        yield from validate_no_backsteps(source["path"], path.child("path"))
        if source.get("type", "") not in _HOST_TYPES:
            yield not_supported(path.child("type"), source["type"], _HOST_TYPES)


def _validate_nfs(source: Object, path: Path) -> Errors:
    if not (export := source.get("path") or "").startswith("/"):
        yield invalid(path.child("path"), export, "must be an absolute path")


def _validate_csi(source: Object, path: Path) -> Errors:
    if driver := source.get("driver"):
        yield from validate_driver_name(driver, path.child("driver"))
    for step in ("controllerPublish", "controllerExpand", "nodePublish", "nodeExpand"):
        if (secret := source.get(f"{step}SecretRef")) is None:
            continue
        for key, rule in (("name", check_dns_subdomain), ("namespace", check_dns_label)):
            place, name = path.child(f"{step}SecretRef", key), secret.get(key)
            yield from (invalid(place, name, text) for text in rule(name)) if name else [required(place)]


def _validate_partition(source: Object, path: Path) -> Errors:
    if not 0 <= source.get("partition", 0) <= MAX_UNIT:
        yield invalid(path.child("partition"), source["partition"], f"must be between 1 and {MAX_UNIT}, inclusive")


def _validate_lun(source: Object, path: Path) -> Errors:
    if not 0 <= source.get("lun", 0) <= MAX_UNIT:
        yield invalid(path.child("lun"), source["lun"], f"must be between 0 and {MAX_UNIT}, inclusive")


def _validate_secret_ref(source: Object, path: Path, keys: tuple[str, ...] = ("name", "namespace")) -> Errors:
    if (secret := source.get("secretRef")) is not None:
        yield from (required(path.child("secretRef", key)) for key in keys if not secret.get(key))


def _validate_iscsi(source: Object, path: Path) -> Errors:
    for key in ("iqn", "initiatorName"):
        if key in source and not _is_iscsi_name(source[key]) and (source[key] or key != "iqn"):
            yield invalid(path.child(key.lower()), source[key], "must be valid format")
    yield from _validate_lun(source, path)
    if (source.get("chapAuthDiscovery") or source.get("chapAuthSession")) and "secretRef" not in source:
        yield required(path.child("secretRef"))
    yield from _validate_secret_ref(source, path, ("name",))


def _validate_fibre_channel(source: Object, path: Path) -> Errors:
    targets, place = source.get("targetWWNs"), path.child("targetWWNs")
    if targets and source.get("wwids"):
        yield invalid(place, targets, "targetWWNs and wwids can not be specified simultaneously")
    elif not targets and not source.get("wwids"):
        yield required(place, "must specify either targetWWNs or wwids, but not both")
    if targets and "lun" not in source:
        yield required(path.child("lun"), "lun is required if targetWWNs is specified")
    elif targets:
        yield from _validate_lun(source, path)


def _validate_glusterfs(source: Object, path: Path) -> Errors:
    if (name := source.get("endpointsNamespace")) is not None:
        texts = (
            check_dns_label(name) if name else ["if the endpointnamespace is set, it must be a valid namespace name"]
        )
        yield from (invalid(path.child("endpointsNamespace"), name, text) for text in texts)


def _validate_flocker(source: Object, path: Path) -> Errors:
    name, uid = source.get("datasetName") or "", source.get("datasetUUID")
    if name and uid:
        yield invalid(path, "resource", "datasetName and datasetUUID can not be specified simultaneously")
    elif not name and not uid:
        yield required(path, "one of datasetName and datasetUUID is required")
    if "/" in name:
        yield invalid(path.child("datasetName"), name, "must not contain '/'")


def _validate_quobyte(source: Object, path: Path) -> Errors:
    registry, text = source.get("registry"), "must be a host:port pair or multiple pairs separated by commas"
    if not registry:
        yield required(path.child("registry"), text)
    elif len(source.get("tenant") or "") > 64:
        yield required(path.child("tenant"), "must be a UUID and may not exceed a length of 64 characters")
    else:
        invalid_pairs = [pair for pair in registry.split(",") if not _is_host_and_port(pair)]
        yield from (invalid(path.child("registry"), registry, text) for _ in invalid_pairs)


def _validate_flex_volume(source: Object, path: Path) -> Errors:
    for key in source.get("options") or ():
        if f".{key.partition('/')[0].lower()}".endswith((".kubernetes.io", ".k8s.io")):
            yield invalid(path.child("options").key(key), key, "kubernetes.io and k8s.io namespaces are reserved")


def _validate_azure_file(source: Object, path: Path) -> Errors:
    if source.get("secretNamespace") == "":
        yield required(path.child("secretNamespace"))


def _validate_azure_disk(source: Object, path: Path) -> Errors:
    for key, choices in _AZURE_CHOICES.items():
        if key in source and source[key] not in choices:
            yield not_supported(path.child(key), source[key], choices)
    start, form = ("/subscriptions/", _MANAGED_DISK) if source.get("kind") == "Managed" else ("https://", _BLOB_DISK)
    if not (address := source.get("diskURI") or "").startswith(start):
        yield not_supported(path.child("diskURI"), address, [form])


def _validate_storage_os(source: Object, path: Path) -> Errors:
    for key in ("volumeName", "volumeNamespace"):
        if name := source.get(key):
            yield from (invalid(path.child(key), name, text) for text in check_dns_label(name))
    yield from _validate_secret_ref(source, path)


_SOURCE_VALIDATORS: dict[str, Callable[[Object, Path], Errors]] = {
    "hostPath": _validate_local_path,
    "local": _validate_local_path,
    "nfs": _validate_nfs,
    "csi": _validate_csi,
    "gcePersistentDisk": _validate_partition,
    "awsElasticBlockStore": _validate_partition,
    "iscsi": _validate_iscsi,
    "fc": _validate_fibre_channel,
    "cinder": _validate_secret_ref,
    "glusterfs": _validate_glusterfs,
    "flocker": _validate_flocker,
    "quobyte": _validate_quobyte,
    "flexVolume": _validate_flex_volume,
    "azureFile": _validate_azure_file,
    "azureDisk": _validate_azure_disk,
    "storageos": _validate_storage_os,
}
"""What is validated in a source besides its required fields."""
