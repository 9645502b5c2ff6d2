"""Reads ConfigMaps, Secrets and other objects for volumes with a short cache, and requests service account tokens."""

from __future__ import annotations

import base64
from typing import Any

from actors import Clock
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import (
    CLUSTERTRUSTBUNDLES,
    CONFIGMAPS,
    CSIDRIVERS,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    RUNTIMECLASSES,
    SECRETS,
    SERVICEACCOUNTS,
    SERVICES,
    VOLUMEATTACHMENTS,
    Kind,
)
from orchestrator.kubelet.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.certificates import PodCertificates

FRESH_SECONDS = 5.0
"""Maximum age of a cached object, so that the pods whose volumes are refreshed together share one read."""
MAX_CACHED = 1024
"""Maximum number of cached objects, and of tokens. The oldest is dropped first."""
RENEW_SHARE = 0.8
"""A token is renewed after this share of its lifetime."""


def claim_name(pod: Pod, volume: Object) -> str:
    """The claim of a volume of type ``persistentVolumeClaim`` or ``ephemeral``."""
    if "ephemeral" in volume:
        return f"{pod.metadata.name}-{volume['name']}"
    return str(volume["persistentVolumeClaim"]["claimName"])


class Sources:
    """Methods return None for a missing object and raise ``RuntimeFailure`` if the API server does not answer."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._objects: dict[tuple[str, str, str], tuple[float, Object | None]] = {}
        self._tokens: dict[tuple[str, str, str], tuple[float, Object]] = {}
        self.certificates = PodCertificates(client, clock)

    def expire(self) -> None:
        """Forget the cached objects, also those whose reads are under way."""
        self._objects = {}

    async def config_map(self, namespace: str, name: str) -> Object | None:
        return await self._get(CONFIGMAPS, namespace, name)

    async def secret(self, namespace: str, name: str) -> Object | None:
        return await self._get(SECRETS, namespace, name)

    async def secret_values(self, reference: tuple[str, str] | None) -> dict[str, str]:
        """The decoded values of a Secret, given by namespace and name; none for None.

        Raises ``RuntimeFailure`` if it is missing."""
        if reference is None:
            return {}
        found = await self.secret(*reference)
        if found is None:
            raise RuntimeFailure("FailedMount", f'secret "{reference[0]}/{reference[1]}" not found')
        return {key: base64.b64decode(value).decode() for key, value in (found.get("data") or {}).items()}

    async def configuration(
        self, namespace: str, references: list[tuple[str, str]]
    ) -> dict[tuple[str, str], Object | None]:
        """The ConfigMaps and Secrets of ``references``, which are pairs of ``configmap`` or ``secret`` and a name."""
        return {
            (kind, name): await (self.config_map if kind == "configmap" else self.secret)(namespace, name)
            for kind, name in references
        }

    async def claim(self, namespace: str, name: str) -> Object | None:
        """A PersistentVolumeClaim. An unbound claim is not served from the cache, because it should be bound soon."""
        key = (PERSISTENTVOLUMECLAIMS.resource, namespace, name)
        _, held = self._objects.get(key, (0.0, None))
        if held is None or held.get("status", {}).get("phase") != "Bound":
            self._objects.pop(key, None)
        return await self._get(PERSISTENTVOLUMECLAIMS, namespace, name)

    async def claimed(self, pod: Pod, volume: Object) -> str:
        """The PersistentVolume behind a pod's volume. Raises ``RuntimeFailure`` if the claim is missing or unbound."""
        name = claim_name(pod, volume)
        claim = await self.claim(pod.metadata.namespace, name)
        if claim is None:
            raise RuntimeFailure("FailedMount", f'persistentvolumeclaim "{name}" not found')
        bound = claim.get("spec", {}).get("volumeName")
        if not bound or claim.get("status", {}).get("phase") != "Bound":
            raise RuntimeFailure("FailedMount", f'persistentvolumeclaim "{name}" is not bound')
        return str(bound)

    async def behind(self, pod: Pod, volume: Object) -> Object:
        """The PersistentVolume of a pod's claim; empty if it is gone. Raises ``RuntimeFailure`` like ``claimed``."""
        return await self.volume(await self.claimed(pod, volume)) or {}

    async def volume(self, name: str) -> Object | None:
        return await self._get(PERSISTENTVOLUMES, "", name)

    async def csi_driver(self, name: str) -> Object:
        """The spec of a CSIDriver, which is optional; empty if there is none."""
        found = await self._get(CSIDRIVERS, "", name)
        return found["spec"] if found is not None else {}

    async def attachment(self, name: str) -> Object | None:
        """A VolumeAttachment as it is now."""
        self._objects.pop((VOLUMEATTACHMENTS.resource, "", name), None)
        return await self._get(VOLUMEATTACHMENTS, "", name)

    async def runtime_handler(self, name: str) -> str:
        """The handler of a RuntimeClass. Raises ``RuntimeFailure`` if the class is missing."""
        found = await self._get(RUNTIMECLASSES, "", name) if name else {"handler": ""}
        if found is None:
            raise RuntimeFailure("FailedCreatePodSandBox", f'runtimeclass.node.k8s.io "{name}" not found')
        return str(found["handler"])

    async def services(self, namespace: str) -> list[Object]:
        held = await self._cached(("services", namespace, ""), self._list_services(namespace))
        items: list[Object] = (held or {}).get("items", [])
        return items

    async def trust_bundles(self) -> list[Object]:
        held = await self._cached(("clustertrustbundles", "", ""), self._list_trust_bundles())
        items: list[Object] = (held or {}).get("items", [])
        return items

    async def _list_trust_bundles(self) -> Object:
        return {"items": (await self._client.list(CLUSTERTRUSTBUNDLES)).objects()}

    async def _list_services(self, namespace: str) -> Object:
        listing = await self._client.list(SERVICES, namespace)
        return {"items": listing.objects()}

    async def _get(self, kind: Kind, namespace: str, name: str) -> Object | None:
        return await self._cached((kind.resource, namespace, name), self._client.get(kind, name, namespace))

    async def _cached(self, key: tuple[str, str, str], read: Any) -> Object | None:
        objects = self._objects  # ``expire`` may replace ``self._objects`` during the read.
        held = objects.get(key)
        now = self._clock.monotonic()
        if held is not None and now - held[0] < FRESH_SECONDS:
            read.close()
            return held[1]
        try:
            found: Object | None = await read
        except StatusError as refusal:
            if refusal.code != 404:
                raise RuntimeFailure("FailedMount", str(refusal)) from refusal
            found = None
        except TransportError as failure:
            raise RuntimeFailure("FailedMount", str(failure)) from failure
        if len(objects) >= MAX_CACHED:
            del objects[next(iter(objects))]
        objects[key] = (now, found)
        return found

    async def token(self, pod: Pod, *, audience: str, seconds: int) -> str:
        """A token of the pod's service account, bound to the pod."""
        return str((await self.token_status(pod, audience=audience, seconds=seconds))["token"])

    async def token_status(self, pod: Pod, *, audience: str, seconds: int) -> Object:
        """The token with its ``expirationTimestamp``."""
        key = (pod.uid, audience, str(seconds))
        held, now = self._tokens.get(key), self._clock.time()
        if held is not None and now < held[0]:
            return held[1]
        bound = {"kind": "Pod", "apiVersion": "v1", "name": pod.metadata.name, "uid": pod.uid}
        spec: Object = {"expirationSeconds": seconds, "boundObjectRef": bound}
        spec["audiences"] = [audience] if audience else []
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}
        account = pod.spec.service_account_name or "default"
        try:
            made = await self._client.create_sub(SERVICEACCOUNTS, account, pod.metadata.namespace, "token", body)
        except (StatusError, TransportError) as failure:
            raise RuntimeFailure("FailedMount", f"failed to fetch token: {failure}") from failure
        if len(self._tokens) >= MAX_CACHED:
            del self._tokens[next(iter(self._tokens))]
        status: Object = made["status"]
        self._tokens[key] = (now + seconds * RENEW_SHARE, status)
        return status

    def forget(self, pod_uid: str) -> None:
        self.certificates.forget(pod_uid)
        for key in [key for key in self._tokens if key[0] == pod_uid]:
            del self._tokens[key]
