"""Computes the files of configMap, secret, downwardAPI and projected volumes."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.downward import Place, field_value, resource_value
from orchestrator.kubelet.environment import data_of
from orchestrator.kubelet.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.atomic import File, Payload
from orchestrator.kubelet.volumes.certificates import Credential
from orchestrator.kubelet.volumes.readers import NOBODY, Readers
from orchestrator.kubelet.volumes.sources import Sources
from orchestrator.kubelet.volumes.trust import trust_anchors

DEFAULT_MODE = 0o644
TOKEN_MODE = 0o600
"""The mode of a token for a known user or group, whatever the volume's ``defaultMode`` is."""
DEFAULT_TOKEN_SECONDS = 3600


async def volume_payload(
    pod: Pod, volume: Object, place: Place, sources: Sources, readers: Readers = NOBODY
) -> Payload:
    """The files of one volume of these four kinds. Raises ``RuntimeFailure``."""
    if "projected" in volume:
        projected = volume["projected"]
        mode = _mode(projected, "defaultMode", DEFAULT_MODE)
        payload: Payload = {}
        for position, source in enumerate(projected.get("sources") or ()):
            if "podCertificate" in source:
                body = source["podCertificate"]
                found = await sources.certificates.credential(pod, volume["name"], position, body, place.node)
                payload |= _certificate(body, found, mode, readers)
            else:
                payload |= await source_payload(pod, source, mode, place, sources, readers)
        return payload
    kind = next(kind for kind in ("configMap", "secret", "downwardAPI") if kind in volume)
    return await source_payload(pod, volume, _mode(volume[kind], "defaultMode", DEFAULT_MODE), place, sources)


async def source_payload(
    pod: Pod, source: Object, mode: int, place: Place, sources: Sources, readers: Readers = NOBODY
) -> Payload:
    """The files of one source of a projected volume, or of a volume of the same kind. Raises ``RuntimeFailure``."""
    namespace = pod.metadata.namespace
    if "configMap" in source:
        body = source["configMap"]
        return _keys("configmap", body, await sources.config_map(namespace, body["name"]), mode, namespace)
    if "secret" in source:
        body = source["secret"]
        body = {**body, "name": body.get("secretName") or body.get("name")}
        return _keys("secret", body, await sources.secret(namespace, body["name"]), mode, namespace)
    if "downwardAPI" in source:
        return _downward(pod, source["downwardAPI"], mode, place)
    if "serviceAccountToken" in source:
        body = source["serviceAccountToken"]
        seconds = body.get("expirationSeconds") or DEFAULT_TOKEN_SECONDS
        token = await sources.token(pod, audience=body.get("audience") or "", seconds=seconds)
        return {body["path"]: _credential(token.encode(), mode, readers)}
    if "clusterTrustBundle" in source:
        body = source["clusterTrustBundle"]
        anchors = trust_anchors(body, await sources.trust_bundles())
        return {body["path"]: _credential(anchors, mode, readers)}
    raise RuntimeFailure("FailedMount", f"projected source {next(iter(source), '')!r} is not supported")


def _certificate(body: Object, found: Credential, mode: int, readers: Readers) -> Payload:
    """The key and the chain, in one file or in two."""
    contents = {
        "credentialBundlePath": found.key + found.chain,
        "keyPath": found.key,
        "certificateChainPath": found.chain,
    }
    return {body[name]: _credential(content, mode, readers) for name, content in contents.items() if body.get(name)}


def _credential(content: bytes, mode: int, readers: Readers) -> File:
    """A credential file. If the pod has a known user or group, only they may read it; otherwise ``mode`` applies."""
    private = readers.user is not None or readers.group is not None
    return File(content, TOKEN_MODE if private else mode, readers.user)


def _mode(body: Object, field: str, default: int) -> int:
    """The file mode in ``field``, or ``default`` if it is unset. 0 is a valid mode."""
    found: int | None = body.get(field)
    return default if found is None else found


def _keys(kind: str, body: Object, obj: Object | None, mode: int, namespace: str) -> Payload:
    if obj is None:
        if body.get("optional"):
            return {}
        raise RuntimeFailure("FailedMount", f'{kind} "{body["name"]}" not found')
    data = data_of(kind, obj)
    if not body.get("items"):
        return {key: File(content, mode) for key, content in data.items()}
    payload: Payload = {}
    for item in body["items"]:
        if item["key"] in data:
            payload[item["path"]] = File(data[item["key"]], _mode(item, "mode", mode))
        elif not body.get("optional"):
            message = (
                f"{kind} references non-existent {'config' if kind == 'configmap' else 'secret'} key: {item['key']}"
            )
            raise RuntimeFailure("FailedMount", message)
    return payload


def _downward(pod: Pod, body: Object, mode: int, place: Place) -> Payload:
    payload: Payload = {}
    for item in body.get("items") or ():
        if "fieldRef" in item:
            text = field_value(pod, item["fieldRef"]["fieldPath"], place)
        else:
            text = resource_value(pod, item["resourceFieldRef"], "", place)
        payload[item["path"]] = File((text or "").encode(), _mode(item, "mode", mode))
    return payload
