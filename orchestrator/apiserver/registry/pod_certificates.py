"""PodCertificateRequests: the key has to belong to the requestor, and only the signer decides, once.

``cryptography`` is imported inside the functions, as in ``pki.certificates``.
"""

import base64
import datetime
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from orchestrator.api.pem_validation import check_alternative_names, parse_certificates
from orchestrator.api.status_conditions import validate_conditions
from orchestrator.api.value_validation import validate_max_bytes
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import OMITTED, FieldError, Path, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.registry.signing_requests import GROUP, may_use_signer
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
_SPEC, _STATUS = Path("spec"), Path("status")
MAX_CHAIN_BYTES = 100 * 1024
_REQUEST, _CHAIN = _SPEC.child("stubPKCS10Request"), _STATUS.child("certificateChain")


def check_pod_certificate(authorizer: Authorizer, write: Write) -> None:
    """Validate a new PodCertificateRequest or a write to its status. Raises Invalid."""
    obj, old = write.new, write.old
    assert obj is not None
    if old is None:
        if field_errors := _validate_stub_request(obj.get("spec") or {}):
            field_errors = [*rules_of(write.resource).check_new(obj), *field_errors]
    elif write.call.subresource == "status":
        field_errors = _validate_status_update(obj, old, write.call.now) or _validate_signer_permission(
            authorizer, write, obj, old
        )
    else:
        return
    if field_errors:
        raise errors.invalid(GROUP, write.resource.kind, write.name, field_errors)


def _validate_signer_permission(authorizer: Authorizer, write: Write, obj: Object, old: Object) -> list[FieldError]:
    identity, signer = write.call.identity, (old.get("spec") or {}).get("signerName") or ""
    if _get_nonempty_status(obj) == _get_nonempty_status(old) or may_use_signer(authorizer, write, "sign", signer):
        return []
    text = f'User {quote(identity.user)} is not permitted to "sign" for signer {quote(signer)}'
    return [forbidden(_SPEC.child("signerName"), text)]


# The key


def _validate_stub_request(spec: Object) -> list[FieldError]:
    """The errors in ``stubPKCS10Request``: its key must be of a supported type, and must have signed it."""
    stub = spec.get("stubPKCS10Request")
    if not stub:
        text = "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set"
        return [invalid(_SPEC, OMITTED, text)]
    try:
        request = parse_stub_request(stub)
    except ValueError:
        return [invalid(_REQUEST, OMITTED, "must be a valid PKCS#10 CSR")]
    if message := _check_key_type(request.public_key()):
        return [invalid(_REQUEST, OMITTED, message)]
    return [] if request.is_signature_valid else [invalid(_REQUEST, OMITTED, "invalid signature")]


def parse_stub_request(text: str) -> x509.CertificateSigningRequest:
    """Parse a PKCS#10 request in base64 DER. Raises ValueError."""
    from cryptography import x509

    return x509.load_der_x509_csr(base64.b64decode(text))


def _check_key_type(key: Any) -> str:
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

    if isinstance(key, ed25519.Ed25519PublicKey):
        return ""
    if isinstance(key, ec.EllipticCurvePublicKey):
        return "" if key.curve.name in CURVES else "elliptic public keys must use curve P256, P384, or P521"
    if isinstance(key, rsa.RSAPublicKey):
        return "" if key.key_size in RSA_BITS else "RSA keys must have modulus size 3072 or 4096"
    return "unknown public key type; supported types are Ed25519, ECDSA, and RSA"


# The decision


def _get_nonempty_status(obj: Object) -> Object:
    return {key: value for key, value in (obj.get("status") or {}).items() if value}


def _validate_status_update(obj: Object, old: Object, now: float) -> list[FieldError]:
    """The errors in a status update. A request is issued, denied or failed once; nothing else changes its status."""
    status, before = _get_nonempty_status(obj), _get_nonempty_status(old)
    conditions = status.get("conditions") or []
    if field_errors := [*_validate_final_conditions(conditions), *validate_conditions(obj, old)]:
        return field_errors
    kinds = [condition["type"] for condition in conditions]
    if before.get("conditions"):
        text = "immutable after PodCertificateRequest is issued, denied, or failed"
        return [] if status == before else [invalid(_STATUS, OMITTED, text)]
    if kinds == ["Issued"]:
        return _validate_issued_certificate(status, old.get("spec") or {}, now)
    if kinds:
        text = "non-condition status fields must be empty when denying or failing the PodCertificateRequest"
        return [invalid(_STATUS, OMITTED, text)] if status.keys() != {"conditions"} else []
    text = 'status is immutable unless transitioning to "Issued", "Denied", or "Failed"'
    return [invalid(_STATUS, OMITTED, text)] if status != before else []


def _validate_final_conditions(conditions: list[Object]) -> Iterator[FieldError]:
    has_final_condition = False
    for position, condition in enumerate(conditions):
        path, kind = _STATUS.child("conditions").index(position), condition.get("type", "")
        if kind not in FINAL:
            yield not_supported(path.child("type"), kind, FINAL)
            continue
        if has_final_condition:
            text = 'There may be at most one condition with type "Issued", "Denied", or "Failed"'
            yield invalid(path.child("type"), kind, text)
        has_final_condition = True
        if condition.get("status") != "True":
            yield not_supported(path.child("status"), condition.get("status", ""), ("True",))


def _validate_issued_certificate(status: Object, spec: Object, now: float) -> list[FieldError]:
    """The errors in an issued certificate. It must be for the requested key, and the times in the status must match
    it."""
    chain = status.get("certificateChain") or ""
    if size_errors := validate_max_bytes(_CHAIN, chain, MAX_CHAIN_BYTES):
        return size_errors
    try:
        leaf = parse_certificates(chain)[0]
        if messages := check_alternative_names(leaf):
            return [invalid(_CHAIN, chain, messages[0])]
    except ValueError, IndexError:
        return [invalid(_CHAIN, chain, "issued certificate chain must consist of valid CERTIFICATE PEM blocks")]
    if leaf.public_key() != parse_stub_request(spec["stubPKCS10Request"]).public_key():
        return [invalid(_CHAIN, chain, "leaf certificate was not issued to the requested public key")]
    names = ("notBefore", "notAfter", "beginRefreshAt")
    missing = [required(_STATUS.child(name), "must be present") for name in names if not status.get(name)]
    if missing:
        return missing
    begin, end, refresh = (parse_time(status[name]) for name in names)
    first, last = _to_unix_seconds(leaf.not_valid_before_utc), _to_unix_seconds(leaf.not_valid_after_utc)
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


def _to_unix_seconds(timestamp: datetime.datetime) -> float:
    return timestamp.timestamp()
