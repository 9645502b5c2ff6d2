"""PodCertificateRequests: the key has to belong to the requestor, and only the signer decides, once.

``cryptography`` is imported inside the functions, as in ``certs``.
"""

from __future__ import annotations

import base64
import datetime
from typing import TYPE_CHECKING, Any

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.special.signing_requests import GROUP, may_use_signer
from orchestrator.apiserver.writes.write import Write

if TYPE_CHECKING:
    from cryptography import x509

FINAL = ("Issued", "Denied", "Failed")
CURVES = ("secp256r1", "secp384r1", "secp521r1")
RSA_BITS = (3072, 4096)
SKEW_SECONDS = 300
REFRESH_SECONDS = 600
"""A certificate is renewed at least this long after its beginning and before its end."""
MIN_SECONDS = 3600
SERVER_TIME = "kube-apiserver's current time"
OMITTED = "<value omitted>"
_SPEC, _STATUS = Path("spec"), Path("status")
_REQUEST, _CHAIN = _SPEC.child("stubPKCS10Request"), _STATUS.child("certificateChain")


def check_pod_certificate(authorizer: Authorizer, write: Write) -> None:
    """Raises Invalid."""
    obj, old = write.new, write.old
    assert obj is not None
    if old is None:
        faults = _key_faults(obj.get("spec") or {})
    elif write.call.subresource == "status":
        faults = _status_faults(obj, old, write.call.now) or _permission_faults(authorizer, write, obj, old)
    else:
        return
    if faults:
        raise errors.invalid(GROUP, write.resource.kind, write.name, faults)


def _permission_faults(authorizer: Authorizer, write: Write, obj: Object, old: Object) -> list[FieldError]:
    who, signer = write.call.identity, (old.get("spec") or {}).get("signerName") or ""
    if _status(obj) == _status(old) or may_use_signer(authorizer, who, "sign", signer):
        return []
    text = f'User {quote(who.user)} is not permitted to "sign" for signer {quote(signer)}'
    return [forbidden(_SPEC.child("signerName"), text)]


# The key


def _key_faults(spec: Object) -> list[FieldError]:
    """The errors in ``stubPKCS10Request``: its key must be of a supported type, and must have signed it."""
    stub = spec.get("stubPKCS10Request")
    if not stub:
        text = "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set"
        return [invalid(_SPEC, OMITTED, text)]
    try:
        request = read_stub(stub)
    except ValueError:
        return [invalid(_REQUEST, OMITTED, "must be a valid PKCS#10 CSR")]
    if wrong := _kind_fault(request.public_key()):
        return [invalid(_REQUEST, OMITTED, wrong)]
    return [] if request.is_signature_valid else [invalid(_REQUEST, OMITTED, "invalid signature")]


def read_stub(text: str) -> x509.CertificateSigningRequest:
    """Raises ValueError."""
    from cryptography import x509

    return x509.load_der_x509_csr(base64.b64decode(text))


def _kind_fault(key: Any) -> str:
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

    if isinstance(key, ed25519.Ed25519PublicKey):
        return ""
    if isinstance(key, ec.EllipticCurvePublicKey):
        return "" if key.curve.name in CURVES else "elliptic public keys must use curve P256, P384, or P521"
    if isinstance(key, rsa.RSAPublicKey):
        return "" if key.key_size in RSA_BITS else "RSA keys must have modulus size 3072 or 4096"
    return "unknown public key type; supported types are Ed25519, ECDSA, and RSA"


# The decision


def _status(obj: Object) -> Object:
    return {key: value for key, value in (obj.get("status") or {}).items() if value}


def _status_faults(obj: Object, old: Object, now: float) -> list[FieldError]:
    """The errors in a status update. A request is issued, denied or failed once; nothing else changes its status."""
    status, before, conditions = _status(obj), _status(old), _STATUS.child("conditions")
    kinds = []
    for position, one in enumerate(status.get("conditions") or ()):
        if one.get("type") not in FINAL:
            return [not_supported(conditions.index(position).child("type"), one.get("type", ""), FINAL)]
        if one.get("status") != "True":
            return [not_supported(conditions.index(position).child("status"), one.get("status", ""), ("True",))]
        kinds.append(one["type"])
    if len(kinds) > 1:
        text = 'There may be at most one condition with type "Issued", "Denied", or "Failed"'
        return [invalid(conditions.index(1).child("type"), kinds[1], text)]
    if before.get("conditions"):
        text = "immutable after PodCertificateRequest is issued, denied, or failed"
        return [] if status == before else [invalid(_STATUS, OMITTED, text)]
    if kinds == ["Issued"]:
        return _issue_faults(status, old.get("spec") or {}, now)
    if kinds:
        text = "non-condition status fields must be empty when denying or failing the PodCertificateRequest"
        return [invalid(_STATUS, OMITTED, text)] if status.keys() != {"conditions"} else []
    text = 'status is immutable unless transitioning to "Issued", "Denied", or "Failed"'
    return [invalid(_STATUS, OMITTED, text)] if status != before else []


def _issue_faults(status: Object, spec: Object, now: float) -> list[FieldError]:
    """The errors in an issued certificate. It must be for the requested key, and the times in the status must match
    it."""
    from cryptography import x509

    chain = status.get("certificateChain") or ""
    try:
        leaf = x509.load_pem_x509_certificates(chain.encode())[0]
    except (ValueError, IndexError):
        return [invalid(_CHAIN, chain, "issued certificate chain must consist of valid CERTIFICATE PEM blocks")]
    if leaf.public_key() != read_stub(spec["stubPKCS10Request"]).public_key():
        return [invalid(_CHAIN, chain, "leaf certificate was not issued to the requested public key")]
    names = ("notBefore", "notAfter", "beginRefreshAt")
    missing = [required(_STATUS.child(name), "must be present") for name in names if not status.get(name)]
    if missing:
        return missing
    begin, end, refresh = (parse_time(status[name]) for name in names)
    first, last = _seconds(leaf.not_valid_before_utc), _seconds(leaf.not_valid_after_utc)
    longest = spec.get("maxExpirationSeconds") or 0
    rules = (
        (begin == first, "notBefore", "must be set to the NotBefore time encoded in the leaf certificate"),
        (
            abs(begin - now) <= SKEW_SECONDS,
            "notBefore",
            f"must be set to within 5 minutes of {SERVER_TIME}",
        ),
        (end == last, "notAfter", "must be set to the NotAfter time encoded in the leaf certificate"),
        (last - first >= MIN_SECONDS, "certificateChain", "leaf certificate lifetime must be >= 1 hour"),
        (
            last - first <= longest,
            "certificateChain",
            f"leaf certificate lifetime must be <= spec.maxExpirationSeconds ({longest})",
        ),
        (refresh >= begin + REFRESH_SECONDS, "beginRefreshAt", "must be at least 10 minutes after status.notBefore"),
        (refresh <= end - REFRESH_SECONDS, "beginRefreshAt", "must be at least 10 minutes before status.notAfter"),
    )
    return [invalid(_STATUS.child(name), status[name], text) for holds, name, text in rules if not holds][:1]


def _seconds(moment: datetime.datetime) -> float:
    return moment.timestamp()
