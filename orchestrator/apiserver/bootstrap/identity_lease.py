"""Publishes the Lease by which clients discover an API server, and removes the expired Leases of other servers."""

import base64
import hashlib
import re
import struct
from collections.abc import Callable

from actors import Context
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.timestamps import parse_time, rfc3339, rfc3339_micro
from orchestrator.apiserver.cause import encode_cause
from orchestrator.apiserver.config import ServerIdentity
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.health import BackgroundWork
from orchestrator.store.protocol import Change

COMPONENT = "kube-apiserver"
IDENTITY_LABEL = "apiserver.kubernetes.io/identity"
NAMESPACE = "kube-system"
NAME_PREFIX = "apiserver-"
LEASE_SECONDS = 3600
RENEW_SECONDS = 600.0
"""kube-apiserver renews the Lease every 10 s, which would keep the disk of an idle daemon busy."""
RETRY_SECONDS = 10.0
RENEWAL = BackgroundWork(
    "identity-lease",
    "the Lease of this API server is not renewed",
    "check that the store has a majority and free space",
)


class IdentityLease:
    """The Lease of one API server. Its name survives restarts, and its holder changes with each start."""

    def __init__(
        self, context: Context, storage: StoreClient, identity: ServerIdentity, new_uid: Callable[[], str]
    ) -> None:
        self._context = context
        self._storage = storage
        self._new_uid = new_uid
        self._name = compute_lease_name(identity)
        self._holder = f"{self._name}_{new_uid()}"
        hostname_label = re.sub(r"[^\w.-]", "-", identity.hostname, flags=re.ASCII)[:63].strip("_.-")
        self._labels = {IDENTITY_LABEL: COMPONENT, "kubernetes.io/hostname": hostname_label}

    async def renew_forever(self) -> None:
        while True:
            delay = RENEW_SECONDS
            try:
                await self._renew_and_remove_expired()
                RENEWAL.report_success()
            except errors.StatusError as error:
                self._context.log.warning("the identity Lease was not renewed", reason=str(error))
                RENEWAL.report_failure(error)
                delay = RETRY_SECONDS
            await self._context.clock.sleep(delay)

    async def _renew_and_remove_expired(self) -> None:
        """Commit both kinds of change. A change that conflicts is repeated at the next renewal."""
        prefix = object_key("coordination.k8s.io", "leases", NAMESPACE, NAME_PREFIX)
        own_key = object_key("coordination.k8s.io", "leases", NAMESPACE, self._name)
        values = (await self._storage.range(prefix)).values
        now, cause = self._context.clock.time(), encode_cause(None, "identity-lease")
        changes = [
            Change(value.key, None, expect=value.mod_revision, cause=cause)
            for value in values
            if value.key != own_key and _is_expired_identity(to_encoded_object(value).decode(), now)
        ]
        own_value = next((value for value in values if value.key == own_key), None)
        metadata = to_encoded_object(own_value).decode_metadata() if own_value else self._build_new_metadata(now)
        lease = encode(self._build_lease(metadata, now))
        changes.append(Change(own_key, lease.parts(), expect=own_value.mod_revision if own_value else 0, cause=cause))
        await self._storage.commit(changes)

    def _build_new_metadata(self, now: float) -> Object:
        return {"name": self._name, "namespace": NAMESPACE, "uid": self._new_uid(), "creationTimestamp": rfc3339(now)}

    def _build_lease(self, metadata: Object, now: float) -> Object:
        return {
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": metadata | {"labels": (metadata.get("labels") or {}) | self._labels},
            "spec": {
                "holderIdentity": self._holder,
                "leaseDurationSeconds": LEASE_SECONDS,
                "renewTime": rfc3339_micro(now),
            },
        }


def compute_lease_name(identity: ServerIdentity) -> str:
    """The name that kube-apiserver derives from the hostname. Members may share a machine, so their number is added."""
    fields = (identity.hostname, COMPONENT, *([str(identity.member)] if identity.member else ()))
    digest = hashlib.sha256(b"".join(struct.pack(">H", len(field)) + field for field in map(str.encode, fields)))
    return NAME_PREFIX + base64.b32encode(digest.digest()[:16]).decode().rstrip("=").lower()


def _is_expired_identity(lease: Object, now: float) -> bool:
    if (lease["metadata"].get("labels") or {}).get(IDENTITY_LABEL) != COMPONENT:
        return False
    spec = lease.get("spec") or {}
    return not spec.get("renewTime") or parse_time(spec["renewTime"]) + spec.get("leaseDurationSeconds", 0) < now
