"""CertificateSigningRequests: records the requesting user, and checks the permission to approve or sign."""

from __future__ import annotations

import base64
import binascii

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path, invalid
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.rbac import SUPERUSERS, Attributes
from orchestrator.apiserver.signing import CLIENT, organizations, read_request
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import Identity

GROUP = "certificates.k8s.io"
DECISIONS = ("Approved", "Denied")


def check_signing_request(authorizer: Authorizer, write: Write) -> None:
    """Completes a new request, or restricts a change to what its subresource is for. Raises ``StatusError``."""
    obj, old = write.new, write.old
    assert obj is not None
    if old is None:
        _check_new(write, obj)
        return
    old_status = old.get("status") or {}
    status = obj.get("status") or {}
    if write.call.subresource == "approval":
        _demand(authorizer, write, "approve", old)
        obj["status"] = {**old_status, "conditions": status.get("conditions") or []}
    elif write.call.subresource == "status":
        decided = [one for one in old_status.get("conditions") or () if one.get("type") in DECISIONS]
        others = [one for one in status.get("conditions") or () if one.get("type") not in DECISIONS]
        obj["status"] = {**status, "conditions": [*decided, *others]} if decided or others else status
        if any(obj["status"].get(key) != old_status.get(key) for key in ("certificate", "conditions")):
            _demand(authorizer, write, "sign", old)
    else:
        return
    _stamp(obj["status"], old_status, rfc3339(write.call.now))


def _check_new(write: Write, obj: Object) -> None:
    who, spec = write.call.identity, obj.setdefault("spec", {})
    for key, value in (
        ("username", who.user),
        ("uid", who.uid),
        ("groups", list(who.groups)),
        ("extra", dict(who.extra)),
    ):
        spec.pop(key, None)
        if value:
            spec[key] = value
    text = spec.get("request") or ""
    try:
        groups = organizations(read_request(base64.b64decode(text)))
    except (ValueError, binascii.Error) as wrong:
        found = invalid(Path("spec").child("request"), text, str(wrong))
        raise errors.invalid(GROUP, write.resource.kind, write.name, [found]) from wrong
    if spec.get("signerName") == CLIENT and SUPERUSERS in groups:
        raise write.forbidden(f"use of {CLIENT} signer with {SUPERUSERS} group is not allowed")


def _demand(authorizer: Authorizer, write: Write, verb: str, old: Object) -> None:
    """Raises Forbidden."""
    signer = (old.get("spec") or {}).get("signerName") or ""
    if not may_use_signer(authorizer, write.call.identity, verb, signer):
        raise write.forbidden(f"user not permitted to {verb} requests with signerName {quote(signer)}")


def may_use_signer(authorizer: Authorizer, who: Identity, verb: str, signer: str) -> bool:
    """Whether ``who`` may approve, sign or attest for a signer, or for all signers of its domain."""
    names = (signer, f"{signer.partition('/')[0]}/*")
    return any(authorizer.allows(who, Attributes(verb, GROUP, "*", "signers", name=name)) is not None for name in names)


def check_trust_bundle(authorizer: Authorizer, write: Write) -> None:
    """Check that a user who publishes a ClusterTrustBundle for a signer may ``attest`` for it. Raises Forbidden."""
    obj, old = write.new, write.old
    assert obj is not None
    signer = (obj.get("spec") or {}).get("signerName") or ""
    if not signer or (old is not None and _same_but_owners(obj, old)):
        return
    if not may_use_signer(authorizer, write.call.identity, "attest", signer):
        raise write.forbidden(f"user not permitted to attest for signerName {quote(signer)}")


def _same_but_owners(obj: Object, old: Object) -> bool:
    """Whether a write changes only what the garbage collector writes."""

    def rest(each: Object) -> Object:
        hidden = ("ownerReferences", "finalizers", "managedFields", "resourceVersion")
        return each | {"metadata": {key: value for key, value in each["metadata"].items() if key not in hidden}}

    return rest(obj) == rest(old)


def _stamp(status: Object, old: Object, now: str) -> None:
    """Sets the times that the conditions lack."""
    before = {one.get("type"): one for one in old.get("conditions") or ()}
    made = []
    for condition in status.get("conditions") or ():
        was = before.get(condition.get("type"))
        same = was is not None and was.get("status") == condition.get("status")
        changed = was.get("lastTransitionTime") if same and was is not None else None
        times = {"lastUpdateTime": now, "lastTransitionTime": changed or now}
        made.append({**times, **{key: value for key, value in condition.items() if value is not None}})
    if made:
        status["conditions"] = made
