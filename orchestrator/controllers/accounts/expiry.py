"""Deletes expired bootstrap tokens and old PodCertificateRequests."""

from __future__ import annotations

import base64
import binascii

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import PODCERTIFICATEREQUESTS, SECRETS
from orchestrator.client.requests import delete
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry

TOKEN_TYPE = "bootstrap.kubernetes.io/token"
TOKEN_NAMESPACE = "kube-system"
REQUEST_SECONDS = 900.0
"""A PodCertificateRequest is deleted at this age. The kubelet has fetched its certificate long before."""


class Expiring(Controller):
    """Deletes each object of its kind at the time that ``ends_at`` returns."""

    def watches(self) -> list[Watched]:
        return [Watched(self.kind, own_keys)]

    def ends_at(self, obj: View) -> float | None:
        """When to delete the object, in Unix seconds; None if it never expires."""
        raise NotImplementedError

    async def reconcile(self, key: str) -> Outcome:
        obj = self.cache(self.kind).get_key(key)
        end = None if obj is None or obj.deleting else self.ends_at(obj)
        if obj is None or end is None:
            return DONE
        if self.now() < end:
            return requeue_after(end - self.now())
        request = delete(self.kind, obj.name, obj.namespace, uid=obj.uid)
        refused = refusals(await self.write(key, self.kind, [request]))
        return retry(refused[0][2]) if refused and refused[0][1] != "NotFound" else DONE


class BootstrapTokens(Expiring, kind=SECRETS):
    """Deletes expired Secrets of the type ``bootstrap.kubernetes.io/token``.

    The API server refuses an expired token even before it is deleted.
    """

    def ends_at(self, obj: View) -> float | None:
        if obj.namespace != TOKEN_NAMESPACE or obj.rest.get("type") != TOKEN_TYPE:
            return None
        text = (obj.rest.get("data") or {}).get("expiration")
        try:
            return parse_time(base64.b64decode(text).decode()) if text else None
        except (ValueError, binascii.Error):  # the token is unusable, but a user may still correct its expiration
            return None


class PodCertificateRequests(Expiring, kind=PODCERTIFICATEREQUESTS):
    def ends_at(self, obj: View) -> float | None:
        return parse_time(obj.metadata["creationTimestamp"]) + REQUEST_SECONDS
