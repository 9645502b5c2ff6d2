"""Defaults and validation of the source of a PersistentVolume: where its data is."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from orchestrator.api.core.local_paths import without_backsteps
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required, too_long
from orchestrator.apimachinery.names import dns_label, dns_subdomain

Errors = Iterator[FieldError]
MAX_DRIVER = 63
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
_HOST_TYPES = ("", "BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate", "File", "FileOrCreate", "Socket")
_AZURE_CHOICES = {"cachingMode": ("None", "ReadOnly", "ReadWrite"), "kind": ("Dedicated", "Managed", "Shared")}
_MANAGED_DISK = "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}"
_BLOB_DISK = "https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd"
_is_iscsi_name = re.compile(
    r"iqn\.\d{4}-\d\d\.[-.a-zA-Z0-9]+:[^,;*&$|\s]+|eui.[a-zA-Z0-9]{16}|naa.[a-zA-Z0-9]{32}"
).fullmatch
_is_host_and_port = re.compile(r"(\[[^\[\]]*\]|[^:\[\]]*):[^:\[\]]*").fullmatch


def sources_of(spec: Object) -> dict[str, Object]:
    """Copies of the sources in a volume's spec, with their defaults."""
    return {key: _DEFAULTS.get(key, {}) | spec[key] for key in SOURCES if spec.get(key) is not None}


def source_errors(spec: Object, path: Path) -> list[FieldError]:
    sources = list(sources_of(spec))
    if not sources:
        return [required(path, "must specify a volume type")]
    kind = sources[0]
    source, place = spec[kind], path.child("persistentDisk" if kind == "gcePersistentDisk" else kind)
    errors = [required(place.child(key)) for key in SOURCES[kind] if not source.get(key)]
    if kind in _FURTHER:
        errors.extend(_FURTHER[kind](source, place))
    return errors + [forbidden(path.child(key), "may not specify more than 1 volume type") for key in sources[1:]]


def inline_source_errors(kind: str, source: Object, path: Path) -> list[FieldError]:
    """Validates a source in the volume of a pod, which is at ``path``. Its Secret is in the pod's namespace."""
    errors = source_errors({kind: source}, path)
    spared = ("name", "namespace") if kind == "iscsi" else ("namespace",)
    fields = [str(path.child(kind, "secretRef", key)) for key in spared]
    return [error for error in errors if error.field not in fields]


def _local(source: Object, path: Path) -> Errors:
    if source.get("path"):
        yield from without_backsteps(source["path"], path.child("path"))
        if source.get("type", "") not in _HOST_TYPES:
            yield not_supported(path.child("type"), source["type"], _HOST_TYPES)


def _nfs(source: Object, path: Path) -> Errors:
    if not (export := source.get("path") or "").startswith("/"):
        yield invalid(path.child("path"), export, "must be an absolute path")


def _csi(source: Object, path: Path) -> Errors:
    if driver := source.get("driver"):
        if len(driver) > MAX_DRIVER:
            yield too_long(path.child("driver"), MAX_DRIVER)
        yield from (invalid(path.child("driver"), driver, text) for text in dns_subdomain(driver.lower()))
    for step in ("controllerPublish", "controllerExpand", "nodePublish", "nodeExpand"):
        if (secret := source.get(f"{step}SecretRef")) is None:
            continue
        for key, rule in (("name", dns_subdomain), ("namespace", dns_label)):
            place, name = path.child(f"{step}SecretRef", key), secret.get(key)
            yield from (invalid(place, name, text) for text in rule(name)) if name else [required(place)]


def _partition(source: Object, path: Path) -> Errors:
    if not 0 <= source.get("partition", 0) <= MAX_UNIT:
        yield invalid(path.child("partition"), source["partition"], f"must be between 1 and {MAX_UNIT}, inclusive")


def _unit(source: Object, path: Path) -> Errors:
    if not 0 <= source.get("lun", 0) <= MAX_UNIT:
        yield invalid(path.child("lun"), source["lun"], f"must be between 0 and {MAX_UNIT}, inclusive")


def _secret(source: Object, path: Path, keys: tuple[str, ...] = ("name", "namespace")) -> Errors:
    if (secret := source.get("secretRef")) is not None:
        yield from (required(path.child("secretRef", key)) for key in keys if not secret.get(key))


def _iscsi(source: Object, path: Path) -> Errors:
    for key in ("iqn", "initiatorName"):
        if key in source and not _is_iscsi_name(source[key]) and (source[key] or key != "iqn"):
            yield invalid(path.child(key.lower()), source[key], "must be valid format")
    yield from _unit(source, path)
    if (source.get("chapAuthDiscovery") or source.get("chapAuthSession")) and "secretRef" not in source:
        yield required(path.child("secretRef"))
    yield from _secret(source, path, ("name",))


def _fibre_channel(source: Object, path: Path) -> Errors:
    targets, place = source.get("targetWWNs"), path.child("targetWWNs")
    if targets and source.get("wwids"):
        yield invalid(place, targets, "targetWWNs and wwids can not be specified simultaneously")
    elif not targets and not source.get("wwids"):
        yield required(place, "must specify either targetWWNs or wwids, but not both")
    if targets and "lun" not in source:
        yield required(path.child("lun"), "lun is required if targetWWNs is specified")
    elif targets:
        yield from _unit(source, path)


def _gluster(source: Object, path: Path) -> Errors:
    if (name := source.get("endpointsNamespace")) is not None:
        texts = dns_label(name) if name else ["if the endpointnamespace is set, it must be a valid namespace name"]
        yield from (invalid(path.child("endpointsNamespace"), name, text) for text in texts)


def _flocker(source: Object, path: Path) -> Errors:
    name, uid = source.get("datasetName") or "", source.get("datasetUUID")
    if name and uid:
        yield invalid(path, "resource", "datasetName and datasetUUID can not be specified simultaneously")
    elif not name and not uid:
        yield required(path, "one of datasetName and datasetUUID is required")
    if "/" in name:
        yield invalid(path.child("datasetName"), name, "must not contain '/'")


def _quobyte(source: Object, path: Path) -> Errors:
    registry, text = source.get("registry"), "must be a host:port pair or multiple pairs separated by commas"
    if not registry:
        yield required(path.child("registry"), text)
    elif len(source.get("tenant") or "") > 64:
        yield required(path.child("tenant"), "must be a UUID and may not exceed a length of 64 characters")
    else:
        wrong = [pair for pair in registry.split(",") if not _is_host_and_port(pair)]
        yield from (invalid(path.child("registry"), registry, text) for _ in wrong)


def _flex(source: Object, path: Path) -> Errors:
    for key in source.get("options") or ():
        if f".{key.partition('/')[0].lower()}".endswith((".kubernetes.io", ".k8s.io")):
            yield invalid(path.child("options").key(key), key, "kubernetes.io and k8s.io namespaces are reserved")


def _azure_file(source: Object, path: Path) -> Errors:
    if source.get("secretNamespace") == "":
        yield required(path.child("secretNamespace"))


def _azure_disk(source: Object, path: Path) -> Errors:
    for key, choices in _AZURE_CHOICES.items():
        if key in source and source[key] not in choices:
            yield not_supported(path.child(key), source[key], choices)
    start, form = ("/subscriptions/", _MANAGED_DISK) if source.get("kind") == "Managed" else ("https://", _BLOB_DISK)
    if not (address := source.get("diskURI") or "").startswith(start):
        yield not_supported(path.child("diskURI"), address, [form])


def _storage_os(source: Object, path: Path) -> Errors:
    for key in ("volumeName", "volumeNamespace"):
        if name := source.get(key):
            yield from (invalid(path.child(key), name, text) for text in dns_label(name))
    yield from _secret(source, path)


_FURTHER: dict[str, Callable[[Object, Path], Errors]] = {
    "hostPath": _local,
    "local": _local,
    "nfs": _nfs,
    "csi": _csi,
    "gcePersistentDisk": _partition,
    "awsElasticBlockStore": _partition,
    "iscsi": _iscsi,
    "fc": _fibre_channel,
    "cinder": _secret,
    "glusterfs": _gluster,
    "flocker": _flocker,
    "quobyte": _quobyte,
    "flexVolume": _flex,
    "azureFile": _azure_file,
    "azureDisk": _azure_disk,
    "storageos": _storage_os,
}
"""What is validated in a source besides its required fields."""
