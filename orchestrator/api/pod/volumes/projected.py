"""Validation of projected volumes: each source, and that no two of them write the same file."""

from collections.abc import Iterator

from orchestrator.api.groups.certificates import (
    MAX_KUBERNETES_SECONDS,
    MAX_POD_SECONDS,
    MIN_POD_SECONDS,
    validate_signer_name,
)
from orchestrator.api.pod.volumes.files import (
    validate_file_items,
    validate_file_owner,
    validate_mode,
    validate_required_file_path,
)
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.value_validation import validate_format, validate_user_annotations
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.names import check_dns_subdomain
from orchestrator.apimachinery.selectors import validate_label_selector

MIN_TOKEN_SECONDS, MAX_TOKEN_SECONDS = 600, 1 << 32
KEY_TYPES = ("RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519")
CERTIFICATE_PATHS = ("credentialBundlePath", "keyPath", "certificateChainPath")
KUBERNETES_DOMAIN = "kubernetes.io"


def validate_projected(volume: Object, path: Path) -> list[FieldError]:
    errors = validate_file_owner(volume, "defaultUser", path)
    if mode_errors := validate_mode(volume, "defaultMode", path):
        errors += ratchet(mode_errors)
    written: set[str] = set()
    for position, source in enumerate(volume.get("sources") or ()):
        place = path.child("sources").index(position)
        for kind, body in source.items():
            errors.extend(_validate_projection_source(kind, body, path, place.child(kind)))
            errors.extend(validate_file_owner(body, "user", place.child(kind)))
            for target in _iter_target_paths(kind, body):
                if target in written:
                    reported_value = body.get("name") if kind in ("secret", "configMap") else target
                    errors.append(invalid(path, reported_value, "conflicting duplicate paths"))
                written.add(target)
        if len(source) > 1:
            errors.append(forbidden(place, "may not specify more than 1 volume type per source"))
    return errors


def _iter_target_paths(kind: str, body: Object) -> Iterator[str]:
    """The file paths that a source declares. A token's path is left out, so it may equal that of another file."""
    paths = [item.get("path") for item in body.get("items") or ()]
    if kind == "clusterTrustBundle":
        paths = [body.get("path")]
    elif kind == "podCertificate":
        paths = [body.get(name) for name in CERTIFICATE_PATHS]
    yield from (path for path in paths if path)


def _validate_projection_source(kind: str, body: Object, volume: Path, path: Path) -> list[FieldError]:
    match kind:
        case "secret" | "configMap":
            missing = [] if body.get("name") else [required(path.child("name"))]
            return missing + validate_file_items(kind, body, path)
        case "downwardAPI":
            return validate_file_items(kind, body, path)
        case "serviceAccountToken":
            return _validate_token_projection(body, volume, path)
        case "clusterTrustBundle":
            return _validate_trust_bundle(body, path)
        case "podCertificate":
            return _validate_pod_certificate(body, path)
    return []


def _validate_token_projection(body: Object, volume: Path, path: Path) -> list[FieldError]:
    errors, seconds = [], body.get("expirationSeconds")
    if seconds is None:
        errors.append(required(path.child("expirationSeconds")))
    elif seconds < MIN_TOKEN_SECONDS:
        text = "may not specify a duration less than 10 minutes"
        errors.append(invalid(path.child("expirationSeconds"), seconds, text))
    elif seconds > MAX_TOKEN_SECONDS:
        text = "may not specify a duration larger than 2^32 seconds"
        errors.append(invalid(path.child("expirationSeconds"), seconds, text))
    return errors + validate_required_file_path(body.get("path"), volume.child("path"))


def _validate_trust_bundle(body: Object, path: Path) -> list[FieldError]:
    name, signer = body.get("name"), body.get("signerName")
    errors: list[FieldError] = []
    if name is not None and signer is not None:
        errors.append(invalid(path, body, "only one of name and signerName may be used"))
    elif name is not None:
        if not name:
            errors.append(required(path.child("name"), "must be a valid object name"))
        errors += ratchet(validate_format(path.child("name"), name, _check_bundle_name))
        if body.get("labelSelector") is not None:
            text = "labelSelector must be unset if name is specified"
            errors.append(invalid(path.child("labelSelector"), body["labelSelector"], text))
    elif signer is not None:
        errors += validate_signer_name(signer, path.child("signerName"))
        errors += validate_label_selector(body.get("labelSelector"), path.child("labelSelector"))
    else:
        errors.append(required(path, "either name or signerName must be specified"))
    return errors + validate_required_file_path(body.get("path"), path.child("path"))


def _check_bundle_name(name: str) -> list[str]:
    """The name of a bundle can begin with its signer and a colon."""
    return [f"not a valid clustertrustbundlename: {text}" for text in check_dns_subdomain(name.rpartition(":")[2])]


def _validate_pod_certificate(body: Object, path: Path) -> list[FieldError]:
    signer = body.get("signerName") or ""
    errors = validate_signer_name(signer, path.child("signerName"))
    errors += ratchet(validate_user_annotations(path.child("userAnnotations"), body.get("userAnnotations")))
    if body.get("keyType") not in KEY_TYPES:
        errors.append(not_supported(path.child("keyType"), body.get("keyType") or "", KEY_TYPES))
    seconds = body.get("maxExpirationSeconds")
    domain = signer.partition("/")[0]
    is_kubernetes_signer = domain == KUBERNETES_DOMAIN or domain.endswith(f".{KUBERNETES_DOMAIN}")
    max_seconds = MAX_KUBERNETES_SECONDS if is_kubernetes_signer else MAX_POD_SECONDS
    if seconds is not None and not MIN_POD_SECONDS <= seconds <= max_seconds:
        bound = f">= {MIN_POD_SECONDS}" if seconds < MIN_POD_SECONDS else f"<= {max_seconds}"
        text = f"if provided, maxExpirationSeconds must be {bound}"
        errors.append(invalid(path.child("maxExpirationSeconds"), seconds, text))
    present_keys = [name for name in CERTIFICATE_PATHS if body.get(name)]
    if not present_keys:
        errors.append(required(path, "specify at least one of credentialBundlePath, keyPath, and certificateChainPath"))
    for name in present_keys:
        errors += validate_required_file_path(body[name], path.child(name))
    return errors
