"""Deletes expired bootstrap tokens and old PodCertificateRequests."""

import base64
import binascii

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import PODCERTIFICATEREQUESTS, SECRETS
from orchestrator.client.requests import delete
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, requeue_after

TOKEN_TYPE = "bootstrap.kubernetes.io/token"
TOKEN_NAMESPACE = "kube-system"
REQUEST_SECONDS = 900.0
"""A PodCertificateRequest is deleted at this age. The kubelet has fetched its certificate long before."""


class ExpiryController(Controller):
    """Deletes each object of its kind at the time that ``get_expiry_time`` returns."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(self.kind, own_keys)]

    def get_expiry_time(self, obj: View) -> float | None:
        """When to delete the object, in Unix seconds; None if it never expires."""
        raise NotImplementedError

    async def reconcile(self, key: str) -> Outcome:
        obj = self.cache(self.kind).get_key(key)
        expires_at = None if obj is None or obj.deleting else self.get_expiry_time(obj)
        if obj is None or expires_at is None:
            return DONE
        if self.now() < expires_at:
            return requeue_after(expires_at - self.now())
        request = delete(self.kind, obj.name, obj.namespace, uid=obj.uid)
        return await self._write_or_retry(key, self.kind, request)


class BootstrapTokenCleaner(ExpiryController, kind=SECRETS):
    """Deletes expired Secrets of the type ``bootstrap.kubernetes.io/token``.

    The API server refuses an expired token even before it is deleted.
    """

    def get_expiry_time(self, obj: View) -> float | None:
        if obj.namespace != TOKEN_NAMESPACE or obj.rest.get("type") != TOKEN_TYPE:
            return None
        text = (obj.rest.get("data") or {}).get("expiration")
        try:
            return parse_time(base64.b64decode(text).decode()) if text else None
        except ValueError, binascii.Error:  # the token is unusable, but a user may still correct its expiration
            return None


class PodCertificateRequestCleaner(ExpiryController, kind=PODCERTIFICATEREQUESTS):
    def get_expiry_time(self, obj: View) -> float | None:
        return parse_time(obj.metadata["creationTimestamp"]) + REQUEST_SECONDS
