"""Computes the files of configMap, secret, downwardAPI and projected volumes."""

from typing import NamedTuple

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.status_error import is_admission_refusal
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.container_config.downward import PodPlacement, resolve_field_ref, resolve_resource_field_ref
from orchestrator.kubelet.container_config.environment import decode_data, require_reference_name
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.access import DEFAULT_ACCESS, VolumeAccess
from orchestrator.kubelet.volumes.atomic import Payload, PayloadFile
from orchestrator.kubelet.volumes.certificates import PodCredential
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.trust_bundles import collect_trust_anchors

DEFAULT_MODE = 0o644
TOKEN_MODE = 0o600
"""The mode of a token for a known user or group, whatever the volume's ``defaultMode`` is."""
DEFAULT_TOKEN_SECONDS = 3600
TOKEN_REQUEST = BackgroundWork(
    "pod-token",
    "a pod runs without a current ServiceAccount token",
    "exclude serviceaccounts/token from the admission policy or webhook",
    expiry_seconds=60,
)


class FileDefaults(NamedTuple):
    """The mode and the owner of the files of a volume that name none themselves."""

    mode: int = DEFAULT_MODE
    user: int | None = None

    def build_file(self, content: bytes, item: Object) -> PayloadFile:
        return PayloadFile(content, _read_number(item, "mode", self.mode), item.get("user", self.user))


async def build_volume_payload(
    pod: Pod,
    volume: Object,
    placement: PodPlacement,
    sources: VolumeSources,
    volume_access: VolumeAccess = DEFAULT_ACCESS,
) -> Payload:
    """The files of one volume of these four kinds. Raises ``RuntimeFailure``."""
    if "projected" in volume:
        projected = volume["projected"]
        defaults = _read_file_defaults(projected)
        payload: Payload = {}
        for position, source in enumerate(projected.get("sources") or ()):
            if "podCertificate" in source:
                body = source["podCertificate"]
                credential = await sources.certificates.get_credential(
                    pod, volume["name"], position, body, placement.node
                )
                payload |= _build_certificate_files(body, credential, defaults, volume_access)
            else:
                payload |= await build_source_payload(pod, source, defaults, placement, sources, volume_access)
        return payload
    kind = next(kind for kind in ("configMap", "secret", "downwardAPI") if kind in volume)
    return await build_source_payload(pod, volume, _read_file_defaults(volume[kind]), placement, sources)


async def build_source_payload(
    pod: Pod,
    source: Object,
    defaults: FileDefaults,
    placement: PodPlacement,
    sources: VolumeSources,
    volume_access: VolumeAccess = DEFAULT_ACCESS,
) -> Payload:
    """The files of one source of a projected volume, or of a volume of the same kind. Raises ``RuntimeFailure``."""
    namespace = pod.metadata.namespace
    if "configMap" in source:
        body = source["configMap"]
        name = require_reference_name(body, namespace, "FailedMount")
        return _project_keys("configmap", body, await sources.get_config_map(namespace, name), defaults)
    if "secret" in source:
        body = source["secret"]
        body = {**body, "name": body.get("secretName") or body.get("name")}
        name = require_reference_name(body, namespace, "FailedMount")
        return _project_keys("secret", body, await sources.get_secret(namespace, name), defaults)
    if "downwardAPI" in source:
        return _build_downward_api_files(pod, source["downwardAPI"], defaults, placement)
    if "serviceAccountToken" in source:
        body = source["serviceAccountToken"]
        token = await _request_token(pod, body, sources)
        file = _build_credential_file(token.encode(), body, defaults, volume_access)
        return {body["path"]: msgspec.structs.replace(file, is_placeholder=not token)}
    if "clusterTrustBundle" in source:
        body = source["clusterTrustBundle"]
        anchors = collect_trust_anchors(body, await sources.list_trust_bundles())
        return {body["path"]: _build_credential_file(anchors, body, defaults, volume_access)}
    raise RuntimeFailure("FailedMount", f"projected source {next(iter(source), '')!r} is not supported")


async def _request_token(pod: Pod, source: Object, sources: VolumeSources) -> str:
    """The token; "" if admission refuses the token of a pod that has run before, which may serve the webhook."""
    seconds = source.get("expirationSeconds") or DEFAULT_TOKEN_SECONDS
    try:
        return await sources.get_token(pod, audience=source.get("audience") or "", seconds=seconds)
    except RuntimeFailure as failure:
        has_run = any(pod.last_container_status(container.name) for container in pod.spec.containers)
        if not (has_run and is_admission_refusal(failure.__cause__)):
            raise
        TOKEN_REQUEST.report_failure(failure.message, subject=f"{pod.metadata.namespace}/{pod.metadata.name}")
        return ""


def _build_certificate_files(
    body: Object, credential: PodCredential, defaults: FileDefaults, volume_access: VolumeAccess
) -> Payload:
    """The key and the chain, in one file or in two."""
    contents = {
        "credentialBundlePath": credential.key + credential.chain,
        "keyPath": credential.key,
        "certificateChainPath": credential.chain,
    }
    return {
        body[name]: _build_credential_file(content, body, defaults, volume_access)
        for name, content in contents.items()
        if body.get(name)
    }


def _build_credential_file(
    content: bytes, source: Object, defaults: FileDefaults, volume_access: VolumeAccess
) -> PayloadFile:
    """A credential file. If it has a known user or group, only they may read it."""
    user = source.get("user", volume_access.user if defaults.user is None else defaults.user)
    private = user is not None or volume_access.group is not None
    return PayloadFile(content, TOKEN_MODE if private else defaults.mode, user)


def _read_file_defaults(body: Object) -> FileDefaults:
    return FileDefaults(_read_number(body, "defaultMode", DEFAULT_MODE), body.get("defaultUser"))


def _read_number(body: Object, field: str, default: int) -> int:
    """The number in ``field``, or ``default`` if it is unset. 0 is a valid mode."""
    number: int | None = body.get(field)
    return default if number is None else number


def _project_keys(kind: str, body: Object, obj: Object | None, defaults: FileDefaults) -> Payload:
    if obj is None:
        if body.get("optional"):
            return {}
        raise RuntimeFailure("FailedMount", f'{kind} "{body["name"]}" not found')
    data = decode_data(kind, obj)
    if not body.get("items"):
        return {key: defaults.build_file(content, {}) for key, content in data.items()}
    payload: Payload = {}
    for item in body["items"]:
        if item["key"] in data:
            payload[item["path"]] = defaults.build_file(data[item["key"]], item)
        elif not body.get("optional"):
            message = (
                f"{kind} references non-existent {'config' if kind == 'configmap' else 'secret'} key: {item['key']}"
            )
            raise RuntimeFailure("FailedMount", message)
    return payload


def _build_downward_api_files(pod: Pod, body: Object, defaults: FileDefaults, placement: PodPlacement) -> Payload:
    payload: Payload = {}
    for item in body.get("items") or ():
        if "fieldRef" in item:
            text = resolve_field_ref(pod, item["fieldRef"]["fieldPath"], placement)
        else:
            text = resolve_resource_field_ref(pod, item["resourceFieldRef"], "", placement)
        payload[item["path"]] = defaults.build_file((text or "").encode(), item)
    return payload
