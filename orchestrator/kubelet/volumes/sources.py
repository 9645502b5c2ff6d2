"""Reads ConfigMaps, Secrets and other objects for volumes with a short cache, and requests service account tokens."""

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
    NAMESPACES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    RUNTIMECLASSES,
    SECRETS,
    SERVICEACCOUNTS,
    SERVICES,
    VOLUMEATTACHMENTS,
    Kind,
)
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.certificates import PodCertificates

CACHE_TTL_SECONDS = 5.0
"""Maximum age of a cached object, so that the pods whose volumes are refreshed together share one read."""
MAX_CACHED = 1024
"""Maximum number of cached objects, and of tokens. The oldest is dropped first."""
PLACEMENT_SECONDS, PLACEMENT_POLL_SECONDS = 5.0, 0.1
"""How long a pod waits for the provisioner to place a volume before an Event reports it, and how often it checks."""
MAX_TOKEN_AGE_SECONDS = 86400.0
"""As in Kubernetes, a token is replaced after a day, however long it is valid."""
RENEW_FRACTION = 0.8
"""A token is renewed after this share of its lifetime."""


def claim_name(pod: Pod, volume: Object) -> str:
    """The claim of a volume of type ``persistentVolumeClaim`` or ``ephemeral``."""
    if "ephemeral" in volume:
        return f"{pod.metadata.name}-{volume['name']}"
    return str(volume["persistentVolumeClaim"]["claimName"])


class VolumeSources:
    """Reads and caches the API objects and tokens that volumes need.

    Methods return None for a missing object and raise ``RuntimeFailure`` if the API server does not respond.
    """

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._objects: dict[tuple[str, str, str], tuple[float, Object | None]] = {}
        self._tokens: dict[tuple[str, str, str], tuple[float, Object]] = {}
        self.certificates = PodCertificates(client, clock)

    def invalidate_cache(self) -> None:
        """Forget the cached objects, also those whose reads are under way."""
        self._objects = {}

    async def get_config_map(self, namespace: str, name: str) -> Object | None:
        return await self._get_object(CONFIGMAPS, namespace, name)

    async def get_secret(self, namespace: str, name: str) -> Object | None:
        return await self._get_object(SECRETS, namespace, name)

    async def get_namespace(self, name: str) -> Object | None:
        return await self._get_object(NAMESPACES, "", name)

    async def get_node(self, name: str) -> Object | None:
        return await self._get_object(NODES, "", name)

    async def get_secret_values(self, reference: tuple[str, str] | None) -> dict[str, str]:
        """The decoded values of a Secret, given by namespace and name; none for None.

        Raises ``RuntimeFailure`` if it is missing."""
        if reference is None:
            return {}
        secret = await self.get_secret(*reference)
        if secret is None:
            raise RuntimeFailure("FailedMount", f'secret "{reference[0]}/{reference[1]}" not found')
        try:
            return {key: base64.b64decode(value).decode() for key, value in (secret.get("data") or {}).items()}
        except UnicodeDecodeError:
            raise RuntimeFailure("FailedMount", f'secret "{reference[0]}/{reference[1]}" has invalid UTF-8') from None

    async def get_referenced_objects(
        self, namespace: str, references: list[tuple[str, str]]
    ) -> dict[tuple[str, str], Object | None]:
        """The ConfigMaps and Secrets of ``references``, which are pairs of ``configmap`` or ``get_secret`` and a
        name."""
        return {
            (kind, name): await (self.get_config_map if kind == "configmap" else self.get_secret)(namespace, name)
            for kind, name in references
        }

    async def get_claim(self, namespace: str, name: str) -> Object | None:
        """A PersistentVolumeClaim. An unbound claim is not served from the cache, because it should be bound soon."""
        key = (PERSISTENTVOLUMECLAIMS.resource, namespace, name)
        _, cached = self._objects.get(key, (0.0, None))
        if cached is None or cached.get("status", {}).get("phase") != "Bound":
            self._objects.pop(key, None)
        return await self._get_object(PERSISTENTVOLUMECLAIMS, namespace, name)

    async def get_bound_volume_name(self, pod: Pod, volume: Object) -> str:
        """The PersistentVolume behind a pod's volume. Raises ``RuntimeFailure`` if the claim is missing or unbound."""
        name = claim_name(pod, volume)
        claim = await self.get_claim(pod.metadata.namespace, name)
        if claim is None:
            raise RuntimeFailure("FailedMount", f'persistentvolumeclaim "{name}" not found')
        volume_name = claim.get("spec", {}).get("volumeName")
        if not volume_name or claim.get("status", {}).get("phase") != "Bound":
            raise RuntimeFailure("FailedMount", f'persistentvolumeclaim "{name}" is not bound')
        return str(volume_name)

    async def get_bound_volume(self, pod: Pod, volume: Object) -> Object:
        """The PersistentVolume of a pod's claim; empty if it is gone. Raises ``RuntimeFailure`` like
        ``get_bound_volume_name``."""
        return await self.get_persistent_volume(await self.get_bound_volume_name(pod, volume)) or {}

    async def get_persistent_volume(self, name: str) -> Object | None:
        return await self._get_object(PERSISTENTVOLUMES, "", name)

    async def wait_for_node_affinity(self, name: str) -> Object:
        """The spec of a PersistentVolume, once it has a node affinity. Raises ``RuntimeFailure`` after a timeout."""
        deadline = self._clock.monotonic() + PLACEMENT_SECONDS
        while self._clock.monotonic() < deadline:
            self._objects.pop((PERSISTENTVOLUMES.resource, "", name), None)
            spec: Object = (await self.get_persistent_volume(name) or {}).get("spec", {})
            if spec.get("nodeAffinity"):
                return spec
            await self._clock.sleep(PLACEMENT_POLL_SECONDS)
        raise RuntimeFailure("FailedMount", f'no node holds persistentvolume "{name}" yet; see the Events of its claim')

    async def get_csi_driver_spec(self, name: str) -> Object:
        """The spec of a CSIDriver, which is optional; empty if there is none."""
        driver = await self._get_object(CSIDRIVERS, "", name)
        return driver["spec"] if driver is not None else {}

    async def get_attachment(self, name: str) -> Object | None:
        """A VolumeAttachment as it is now."""
        self._objects.pop((VOLUMEATTACHMENTS.resource, "", name), None)
        return await self._get_object(VOLUMEATTACHMENTS, "", name)

    async def get_runtime_handler(self, name: str) -> str:
        """The handler of a RuntimeClass. Raises ``RuntimeFailure`` if the class is missing."""
        runtime_class = await self._get_object(RUNTIMECLASSES, "", name) if name else {"handler": ""}
        if runtime_class is None:
            raise RuntimeFailure("FailedCreatePodSandBox", f'runtimeclass.node.k8s.io "{name}" not found')
        return str(runtime_class["handler"])

    async def list_services(self, namespace: str) -> list[Object]:
        listing = await self._read_through_cache(("services", namespace, ""), self._fetch_services(namespace))
        items: list[Object] = (listing or {}).get("items", [])
        return items

    async def list_trust_bundles(self) -> list[Object]:
        listing = await self._read_through_cache(("clustertrustbundles", "", ""), self._fetch_trust_bundles())
        items: list[Object] = (listing or {}).get("items", [])
        return items

    async def _fetch_trust_bundles(self) -> Object:
        return {"items": (await self._client.list(CLUSTERTRUSTBUNDLES)).objects()}

    async def _fetch_services(self, namespace: str) -> Object:
        listing = await self._client.list(SERVICES, namespace)
        return {"items": listing.objects()}

    async def _get_object(self, kind: Kind, namespace: str, name: str) -> Object | None:
        return await self._read_through_cache((kind.resource, namespace, name), self._client.get(kind, name, namespace))

    async def _read_through_cache(self, key: tuple[str, str, str], read: Any) -> Object | None:
        objects = self._objects  # ``invalidate_cache`` may replace ``self._objects`` during the read.
        cached = objects.get(key)
        now = self._clock.monotonic()
        if cached is not None and now - cached[0] < CACHE_TTL_SECONDS:
            read.close()
            return cached[1]
        try:
            obj: Object | None = await read
        except StatusError as error:
            if error.code != 404:
                raise RuntimeFailure("FailedMount", str(error)) from error
            obj = None
        except TransportError as failure:
            raise RuntimeFailure("FailedMount", str(failure)) from failure
        objects.pop(key, None)
        while objects and (len(objects) >= MAX_CACHED or now - next(iter(objects.values()))[0] >= CACHE_TTL_SECONDS):
            del objects[next(iter(objects))]
        objects[key] = (now, obj)
        return obj

    async def get_token(self, pod: Pod, *, audience: str, seconds: int) -> str:
        """A token of the pod's service account, bound to the pod."""
        return str((await self.get_token_status(pod, audience=audience, seconds=seconds))["token"])

    async def get_token_status(self, pod: Pod, *, audience: str, seconds: int) -> Object:
        """The token with its ``expirationTimestamp``."""
        key = (pod.uid, audience, str(seconds))
        cached, now = self._tokens.get(key), self._clock.time()
        if cached is not None and 0 <= now - cached[0] < min(seconds * RENEW_FRACTION, MAX_TOKEN_AGE_SECONDS):
            return cached[1]
        bound_object = {"kind": "Pod", "apiVersion": "v1", "name": pod.metadata.name, "uid": pod.uid}
        spec: Object = {"expirationSeconds": seconds, "boundObjectRef": bound_object}
        spec["audiences"] = [audience] if audience else []
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}
        account = pod.spec.service_account_name or "default"
        try:
            response = await self._client.create_sub(SERVICEACCOUNTS, account, pod.metadata.namespace, "token", body)
        except (StatusError, TransportError) as failure:
            raise RuntimeFailure("FailedMount", f"failed to fetch token: {failure}") from failure
        if len(self._tokens) >= MAX_CACHED:
            del self._tokens[next(iter(self._tokens))]
        status: Object = response["status"]
        self._tokens[key] = (now, status)
        return status

    def forget_pod(self, pod_uid: str) -> None:
        self.certificates.forget_pod(pod_uid)
        for key in [key for key in self._tokens if key[0] == pod_uid]:
            del self._tokens[key]
