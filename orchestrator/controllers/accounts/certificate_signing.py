"""CertificateSigningRequests: signs approved ones of the built-in signers, and deletes old ones.

Requests of kubelets for their client certificate are approved if the requestor has the permission; all others are a
decision of users.
"""

import base64
from collections.abc import Callable
from typing import Any

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import CERTIFICATESIGNINGREQUESTS, SUBJECTACCESSREVIEWS
from orchestrator.client.requests import delete, update, update_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, requeue_after

DECIDED_SECONDS = 3600.0
"""A request is deleted this long after it was signed, denied or failed, as upstream."""
PENDING_SECONDS = 86400.0
"""A request is deleted after it has waited this long for a decision, or this long for its signer."""
DECISIONS = ("Approved", "Denied", "Failed")

PERMISSION_SECONDS = 60.0
"""Interval between checks of a requestor's permission for automatic approval, which may be granted later."""
AUTO_APPROVALS = (("nodeclient", "Auto approving kubelet client certificate after SubjectAccessReview."),)
"""Pairs of a subresource and an approval message. A requestor with permission for the subresource gets a certificate
request for any kubelet approved automatically."""
SELF_AUTO_APPROVALS = (
    ("selfnodeclient", "Auto approving self kubelet client certificate after SubjectAccessReview."),
    *AUTO_APPROVALS,
)
"""Like ``AUTO_APPROVALS``, for a kubelet that renews its own certificate."""

SignFunction = Callable[[Object, float], bytes | None]
"""Takes a request's spec and the time, and returns a certificate (PEM), or None if another signer is responsible.
Raises ValueError."""


def compute_deletion_time(request: View, correct_timestamp: Callable[[float], float] = float) -> float:
    """Pure: when the request is to be deleted (Unix seconds)."""
    decided = [condition for condition in request.status.get("conditions") or () if condition["type"] in DECISIONS]
    final = [condition for condition in decided if condition["type"] != "Approved" or request.status.get("certificate")]
    if final:
        return correct_timestamp(min(parse_time(condition["lastUpdateTime"]) for condition in final)) + DECIDED_SECONDS
    waiting_since = decided[0]["lastUpdateTime"] if decided else request.metadata["creationTimestamp"]
    return correct_timestamp(parse_time(waiting_since)) + PENDING_SECONDS


def needs_signing(request: View) -> bool:
    """Pure: whether the request is approved and has no certificate yet."""
    request_conditions = request.status.get("conditions") or ()
    return (
        conditions.is_true(request_conditions, "Approved")
        and not conditions.is_true(request_conditions, "Failed")
        and not request.status.get("certificate")
    )


KubeletUserLookup = Callable[[Object], str]
"""Returns the user name of the kubelet for which a certificate is requested, given the request's spec; "" if it is not
for a kubelet. Raises ValueError."""


def is_undecided(request: View) -> bool:
    """Pure: whether nobody has approved or denied the request yet."""
    return not any(condition["type"] in DECISIONS for condition in request.status.get("conditions") or ())


def build_approved_condition(message: str) -> Object:
    """The ``Approved`` condition of a request that this controller approves automatically."""
    return {"type": "Approved", "status": "True", "reason": "AutoApproved", "message": message}


class CertificateSigningController(Controller, kind=CERTIFICATESIGNINGREQUESTS):
    """Approves, signs and deletes CertificateSigningRequests.

    ``sign`` is None if the cluster has no certificate authority. If ``kubelet_of`` is None, no request is approved
    automatically.
    """

    def __init__(
        self, *args: Any, sign: SignFunction | None = None, kubelet_of: KubeletUserLookup | None = None, **options: Any
    ) -> None:
        super().__init__(*args, **options)
        self._sign = sign
        self._kubelet_of = kubelet_of

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(CERTIFICATESIGNINGREQUESTS, own_keys)]

    async def reconcile(self, key: str) -> Outcome:
        request = self.cache(CERTIFICATESIGNINGREQUESTS).get_key(key)
        if request is None or request.deleting:
            self.queue.cancel_delay(key)
            return DONE
        remaining = compute_deletion_time(request, self.correct_timestamp) - self.now()
        if remaining <= 0:
            return await self._write_or_retry(
                key, CERTIFICATESIGNINGREQUESTS, delete(CERTIFICATESIGNINGREQUESTS, key, uid=request.uid)
            )
        kubelet = self._find_kubelet_user(request) if is_undecided(request) else ""
        if kubelet:
            message = await self._review_auto_approval(request.spec, kubelet)
            if not message:
                requestor = request.spec.get("username")
                self._report_unapproved(request, f"{requestor} may not create certificatesigningrequests/nodeclient")
                return requeue_after(min(remaining, PERMISSION_SECONDS))
            approved = request.encoded.decode()
            approved["status"] = {**request.status, "conditions": [build_approved_condition(message)]}
            return await self._write_or_retry(
                key, CERTIFICATESIGNINGREQUESTS, update(CERTIFICATESIGNINGREQUESTS, approved, subresource="approval")
            )
        status = self._build_signed_status(request) if needs_signing(request) else None
        if status is None:
            return requeue_after(remaining)
        return await self._write_or_retry(
            key, CERTIFICATESIGNINGREQUESTS, update_status(CERTIFICATESIGNINGREQUESTS, request, status)
        )

    def _find_kubelet_user(self, request: View) -> str:
        try:
            return self._kubelet_of(request.spec) if self._kubelet_of else ""
        except ValueError as error:
            self._report_unapproved(request, str(error))
            return ""

    def _report_unapproved(self, request: View, reason: str) -> None:
        self.event(CERTIFICATESIGNINGREQUESTS, request, "NotAutoApproved", reason, warning=True)

    async def _review_auto_approval(self, spec: Object, kubelet: str) -> str:
        """Why the requestor may have a certificate for ``kubelet``; "" if it may not."""
        requestor = {"user": spec.get("username"), "groups": spec.get("groups"), "uid": spec.get("uid")}
        requestor = {key: value for key, value in requestor.items() if value}
        for subresource, message in SELF_AUTO_APPROVALS if spec.get("username") == kubelet else AUTO_APPROVALS:
            attributes = {"group": CERTIFICATESIGNINGREQUESTS.group, "version": "*", "verb": "create"}
            attributes |= {"resource": CERTIFICATESIGNINGREQUESTS.resource, "subresource": subresource}
            review = {"spec": {**requestor, "extra": spec.get("extra") or {}, "resourceAttributes": attributes}}
            if (await self.client.create(SUBJECTACCESSREVIEWS, review))["status"]["allowed"]:
                return message
        return ""

    def _build_signed_status(self, request: View) -> Object | None:
        """The request's status with the certificate or a ``Failed`` condition; None if it is not signed here."""
        if self._sign is None:
            return None
        try:
            certificate = self._sign(request.spec, self.now())
        except ValueError as error:
            failed = conditions.make("Failed", True, "SignerValidationFailure", str(error), self.now())
            return {**request.status, "conditions": [*request.status["conditions"], failed]}
        if certificate is None:
            return None
        return {**request.status, "certificate": base64.b64encode(certificate).decode()}
