"""Reads certificate signing requests, and signs those of the built-in signers ``kubernetes.io/...`` by their rules.

``cryptography`` is imported inside the functions, as in ``pki.certificates``.
"""

import base64
import datetime
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.pki.certificates import CERT_DAYS, CertKeyPair, build_authority_identifier, load_key
from orchestrator.pki.member_identity import find_member_name

if TYPE_CHECKING:
    from cryptography import x509

CLIENT = "kubernetes.io/kube-apiserver-client"
KUBELET_CLIENT = "kubernetes.io/kube-apiserver-client-kubelet"
KUBELET_SERVING = "kubernetes.io/kubelet-serving"
LEGACY = "kubernetes.io/legacy-unknown"
NODES, NODE = "system:nodes", "system:node:"
MIN_SECONDS = 600
BACKDATE_SECONDS = 300
"""Certificates are valid from this long before their creation, to tolerate clock skew."""

_KEY_USAGES = {
    "signing": "digital_signature",
    "digital signature": "digital_signature",
    "content commitment": "content_commitment",
    "key encipherment": "key_encipherment",
    "key agreement": "key_agreement",
    "data encipherment": "data_encipherment",
    "cert sign": "key_cert_sign",
    "crl sign": "crl_sign",
    "encipher only": "encipher_only",
    "decipher only": "decipher_only",
}
_PURPOSES = {
    "any": "2.5.29.37.0",
    "server auth": "1.3.6.1.5.5.7.3.1",
    "client auth": "1.3.6.1.5.5.7.3.2",
    "code signing": "1.3.6.1.5.5.7.3.3",
    "email protection": "1.3.6.1.5.5.7.3.4",
    "s/mime": "1.3.6.1.5.5.7.3.4",
    "ipsec end system": "1.3.6.1.5.5.7.3.5",
    "ipsec tunnel": "1.3.6.1.5.5.7.3.6",
    "ipsec user": "1.3.6.1.5.5.7.3.7",
    "timestamping": "1.3.6.1.5.5.7.3.8",
    "ocsp signing": "1.3.6.1.5.5.7.3.9",
    "microsoft sgc": "1.3.6.1.4.1.311.10.3.3",
    "netscape sgc": "2.16.840.1.113730.4.1",
}
"""Object identifiers of the extended key usages (RFC 5280, section 4.2.1.12)."""


def parse_signing_request(pem: bytes) -> x509.CertificateSigningRequest:
    """Parses a certificate signing request. Raises ValueError if it is malformed or its signature is invalid."""
    from cryptography import x509

    if b"-----BEGIN CERTIFICATE REQUEST-----" not in pem:
        raise ValueError("PEM block type must be CERTIFICATE REQUEST")
    request = x509.load_pem_x509_csr(pem)
    if not request.is_signature_valid:
        raise ValueError("the signature of the request is not valid")
    return request


def subject_organizations(request: x509.CertificateSigningRequest) -> list[str]:
    """The groups of the user that the certificate is for."""
    from cryptography.x509.oid import NameOID

    return [str(attribute.value) for attribute in request.subject.get_attributes_for_oid(NameOID.ORGANIZATION_NAME)]


def common_name(request: x509.CertificateSigningRequest) -> str:
    """The user that the certificate is for; "" if the request names none or several.

    With several names, the name that is checked could differ from the name that authenticates.
    """
    from cryptography.x509.oid import NameOID

    names = request.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(names[0].value) if len(names) == 1 else ""


def sign_request_spec(ca: CertKeyPair, spec: Object, now: float) -> bytes | None:
    """The certificate (PEM) for the spec of a CertificateSigningRequest, valid for a year or less.

    None: another program has to sign it. Raises ValueError for a request that breaks the rules of its signer.
    """
    rule, usages = SIGNERS.get(spec["signerName"]), spec.get("usages") or ()
    if rule is None:
        return None
    request = parse_signing_request(base64.b64decode(spec["request"]))
    rule(request, set(usages))
    return _sign_request(ca, request, usages, spec.get("expirationSeconds"), now)


def requested_kubelet_user(spec: Object) -> str:
    """The user ``system:node:NAME`` for whose kubelet a client certificate is requested; "" for other signers.

    Raises ValueError for a request that breaks the rules of the signer.
    """
    if spec.get("signerName") != KUBELET_CLIENT:
        return ""
    request = parse_signing_request(base64.b64decode(spec["request"]))
    _check_kubelet_client(request, set(spec.get("usages") or ()))
    return common_name(request)


def _check_client_request(request: x509.CertificateSigningRequest, usages: set[str]) -> None:
    for usage in sorted(usages - {"digital signature", "key encipherment", "client auth"}):
        raise ValueError(f"invalid usage for client certificate: {usage}")
    if "client auth" not in usages:
        raise ValueError("missing required usage for client certificate: client auth")


def _check_kubelet_client(request: x509.CertificateSigningRequest, usages: set[str]) -> None:
    _check_organization(request)
    for kind, names in _read_alternative_names(request).items():
        if names:
            raise ValueError(f"{kind} subjectAltNames are not allowed")
    _check_common_name(request)
    _check_usages(usages, ["client auth", "digital signature", "key encipherment"])


def _check_kubelet_serving(request: x509.CertificateSigningRequest, usages: set[str]) -> None:
    _check_organization(request)
    names = _read_alternative_names(request)
    if not names["DNS"] and not names["IP"]:
        raise ValueError("DNS or IP subjectAltName is required")
    for kind in ("Email", "URI"):
        if names[kind]:
            raise ValueError(f"{kind} subjectAltNames are not allowed")
    _check_usages(usages, ["digital signature", "key encipherment", "server auth"])
    _check_common_name(request)


def _check_organization(request: x509.CertificateSigningRequest) -> None:
    if subject_organizations(request) != [NODES]:
        raise ValueError(f"subject organization is not {NODES}")


def _check_common_name(request: x509.CertificateSigningRequest) -> None:
    if not common_name(request).startswith(NODE):
        raise ValueError(f"subject common name does not begin with {NODE}")


def _check_usages(usages: set[str], wanted: list[str]) -> None:
    """Check that the key usages are exactly ``wanted``. As upstream, ``key encipherment`` may be absent, because ECDSA
    keys do not support it."""
    if usages not in (set(wanted), set(wanted) - {"key encipherment"}):
        raise ValueError(f"usages did not match [{' '.join(wanted)}]")


def _read_alternative_names(request: x509.CertificateSigningRequest) -> dict[str, list[Any]]:
    from cryptography import x509

    try:
        names = request.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return {"DNS": [], "Email": [], "IP": [], "URI": []}
    return {
        "DNS": list(names.get_values_for_type(x509.DNSName)),
        "Email": list(names.get_values_for_type(x509.RFC822Name)),
        "IP": list(names.get_values_for_type(x509.IPAddress)),
        "URI": list(names.get_values_for_type(x509.UniformResourceIdentifier)),
    }


SIGNERS: dict[str, Callable[[x509.CertificateSigningRequest, set[str]], None]] = {
    CLIENT: _check_client_request,
    KUBELET_CLIENT: _check_kubelet_client,
    KUBELET_SERVING: _check_kubelet_serving,
    LEGACY: lambda request, usages: None,
}
"""The rule of each built-in signer; raises ValueError."""


def _sign_request(
    ca: CertKeyPair, request: x509.CertificateSigningRequest, usages: Collection[str], seconds: int | None, now: float
) -> bytes:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization

    issuer, key = x509.load_pem_x509_certificate(ca.certificate), load_key(ca.key)
    longest = CERT_DAYS * 86400
    lifetime = longest if seconds is None else min(max(seconds, MIN_SECONDS), longest)
    timestamp = datetime.datetime.fromtimestamp(int(now), datetime.UTC)
    builder = (
        x509.CertificateBuilder()
        .subject_name(request.subject)
        .issuer_name(issuer.subject)
        .public_key(request.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(timestamp - datetime.timedelta(seconds=BACKDATE_SECONDS))
        .not_valid_after(min(timestamp + datetime.timedelta(seconds=lifetime), issuer.not_valid_after_utc))
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(build_authority_identifier(issuer), critical=False)
    )
    allowed = {_KEY_USAGES[usage] for usage in usages if usage in _KEY_USAGES}
    if allowed:
        flags = {name: name in allowed for name in _KEY_USAGES.values()}
        builder = builder.add_extension(x509.KeyUsage(**flags), critical=True)
    purposes = [x509.ObjectIdentifier(_PURPOSES[usage]) for usage in usages if usage in _PURPOSES]
    if purposes:
        builder = builder.add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
    try:
        names = request.extensions.get_extension_for_class(x509.SubjectAlternativeName)
    except x509.ExtensionNotFound:
        pass
    else:
        builder = builder.add_extension(names.value, critical=names.critical)
    certificate = builder.sign(key, hashes.SHA256())
    if member_name := find_member_name(certificate):
        raise ValueError(f"the identity {member_name} is reserved for a member of the control plane")
    return certificate.public_bytes(serialization.Encoding.PEM)
