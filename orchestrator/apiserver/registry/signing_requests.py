"""CertificateSigningRequests: records the requesting user, and checks the permission to approve or sign."""

import base64
import binascii

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path, forbidden, invalid
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import SUPERUSERS, RequestAttributes
from orchestrator.apiserver.authorization.write_checks import is_caller_allowed
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.registry.escalation import changes_only_gc_fields
from orchestrator.apiserver.writes.write import Write
from orchestrator.pki.signing import CLIENT, LEGACY, parse_signing_request, subject_organizations

GROUP = "certificates.k8s.io"
DECISIONS = ("Approved", "Denied")


def check_signing_request(authorizer: Authorizer, write: Write) -> None:
    """Completes a new request, or restricts a change to what its subresource is for. Raises ``StatusError``."""
    obj, old = write.new, write.old
    assert obj is not None
    if old is None:
        _prepare_new_request(write, obj)
        return
    old_status = old.get("status") or {}
    status = obj.get("status") or {}
    if write.call.subresource == "approval":
        _require_signer_permission(authorizer, write, "approve", old)
        obj["status"] = {key: value for key, value in old_status.items() if key != "conditions"}
        if status.get("conditions"):
            obj["status"]["conditions"] = status["conditions"]
    elif write.call.subresource == "status":
        _forbid_new_decisions(write, status, old_status)
        decided = {item["type"]: item for item in old_status.get("conditions") or () if item.get("type") in DECISIONS}
        conditions = [decided.get(item.get("type"), item) for item in status.get("conditions") or ()]
        obj["status"] = {**status, "conditions": conditions} if conditions else status
        if any(obj["status"].get(key) != old_status.get(key) for key in ("certificate", "conditions")):
            _require_signer_permission(authorizer, write, "sign", old)
    else:
        _restore_spec(write, obj, old)
        return
    _set_condition_times(obj["status"], old_status, rfc3339(write.call.now))


def _restore_spec(write: Write, obj: Object, old: Object) -> None:
    """An update keeps the stored spec, so a manifest without the recorded user can replace its object."""
    if any(value != old["spec"].get(key) for key, value in (obj.get("spec") or {}).items()):
        write.call.warnings.append("spec: the change was ignored, because the spec of a signing request is immutable")
    obj["spec"] = old["spec"]


def _forbid_new_decisions(write: Write, status: Object, old_status: Object) -> None:
    """Only the subresource ``approval`` approves or denies a request. Raises Invalid."""
    old_types = {condition.get("type") for condition in old_status.get("conditions") or ()}
    for condition in status.get("conditions") or ():
        if (kind := condition.get("type")) in DECISIONS and kind not in old_types:
            error = forbidden(Path("status", "conditions"), f"updates may not add a condition of type {quote(kind)}")
            raise errors.invalid(GROUP, write.resource.kind, write.name, [error])


def _prepare_new_request(write: Write, obj: Object) -> None:
    identity, spec = write.call.identity, obj.setdefault("spec", {})
    for key, value in (
        ("username", identity.user),
        ("uid", identity.uid),
        ("groups", list(identity.groups)),
        ("extra", dict(identity.extra)),
    ):
        spec.pop(key, None)
        if value:
            spec[key] = value
    text = spec.get("request") or ""
    try:
        groups = subject_organizations(parse_signing_request(base64.b64decode(text)))
    except (ValueError, binascii.Error) as error:
        field_error = invalid(Path("spec").child("request"), text, str(error))
        field_errors = [field_error, *rules_of(write.resource).check(obj)]
        raise errors.invalid(GROUP, write.resource.kind, write.name, field_errors) from error
    if spec.get("signerName") == LEGACY:  # That signer accepts any subject, including the group of superusers.
        field_error = invalid(
            Path("spec", "signerName"), LEGACY, "the legacy signerName is not allowed via this API version"
        )
        raise errors.invalid(GROUP, write.resource.kind, write.name, [field_error])
    if spec.get("signerName") == CLIENT and SUPERUSERS in groups:
        raise write.forbidden(f"use of {CLIENT} signer with {SUPERUSERS} group is not allowed")


def _require_signer_permission(authorizer: Authorizer, write: Write, verb: str, old: Object) -> None:
    """Check that the caller may use ``verb`` for the request's signer. Raises Forbidden."""
    signer = (old.get("spec") or {}).get("signerName") or ""
    if not may_use_signer(authorizer, write, verb, signer):
        raise write.forbidden(f"user not permitted to {verb} requests with signerName {quote(signer)}")


def may_use_signer(authorizer: Authorizer, write: Write, verb: str, signer: str) -> bool:
    """Whether the caller may approve, sign or attest for a signer, or for all signers of its domain."""
    names = (signer, f"{signer.partition('/')[0]}/*")
    return any(
        is_caller_allowed(authorizer, write, RequestAttributes(verb, GROUP, "*", "signers", name=name))
        for name in names
    )


def check_trust_bundle(authorizer: Authorizer, write: Write) -> None:
    """Check that a user who publishes a ClusterTrustBundle for a signer may ``attest`` for it. Raises Forbidden."""
    assert write.new is not None
    signer = (write.new.get("spec") or {}).get("signerName") or ""
    if not signer or changes_only_gc_fields(write):
        return
    if not may_use_signer(authorizer, write, "attest", signer):
        raise write.forbidden(f"user not permitted to attest for signerName {quote(signer)}")


def _set_condition_times(status: Object, old: Object, now: str) -> None:
    """Sets the times that the conditions lack."""
    before = {old_condition.get("type"): old_condition for old_condition in old.get("conditions") or ()}
    updated = []
    for condition in status.get("conditions") or ():
        previous = before.get(condition.get("type"))
        same = previous is not None and previous.get("status") == condition.get("status")
        changed = previous.get("lastTransitionTime") if same and previous is not None else None
        times = {"lastUpdateTime": now, "lastTransitionTime": changed or now}
        updated.append({**times, **{key: value for key, value in condition.items() if value is not None}})
    if updated:
        status["conditions"] = updated
