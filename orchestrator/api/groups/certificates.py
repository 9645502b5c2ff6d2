"""Defaults, validation and table columns of the kinds that concern certificates."""

import base64
from collections.abc import Iterator
from typing import Any

from orchestrator.api.pem_validation import check_certificates, validate_trust_anchors
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.strategy import Rules, setdefault
from orchestrator.api.table_cells import NONE, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    FieldError,
    Path,
    duplicate,
    enumerate_repeats,
    forbidden,
    invalid,
    not_supported,
    required,
    too_long,
    validate_immutable,
)
from orchestrator.apimachinery.meta import validate_annotations
from orchestrator.apimachinery.names import NameRule, check_dns_label, check_dns_subdomain, check_path_segment
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.timestamps import format_short_duration

GROUP = "certificates.k8s.io"
MIN_SECONDS = 600
MIN_POD_SECONDS, MAX_POD_SECONDS = 3600, 91 * 86400
"""The minimum and maximum lifetime that a PodCertificateRequest may ask for."""
MAX_KUBERNETES_SECONDS = 86400
"""The maximum lifetime for Kubernetes' own signers, which is also the default lifetime."""
MAX_DOMAIN = 253
MAX_SIGNER = MAX_DOMAIN + 1 + 63 + 1 + 253
"""The maximum length of a signer's name, which may have the form ``<domain>/<namespace>.<name>``."""
MAX_UID = 128
USAGES = (
    "any",
    "cert sign",
    "client auth",
    "code signing",
    "content commitment",
    "crl sign",
    "data encipherment",
    "decipher only",
    "digital signature",
    "email protection",
    "encipher only",
    "ipsec end system",
    "ipsec tunnel",
    "ipsec user",
    "key agreement",
    "key encipherment",
    "microsoft sgc",
    "netscape sgc",
    "ocsp signing",
    "s/mime",
    "server auth",
    "signing",
    "timestamping",
)
_FINAL_CONDITIONS = ("Approved", "Denied", "Failed")
_SPEC = Path("spec")
_SIGNER = _SPEC.child("signerName")


def validate_signer_name(name: str, path: Path = _SIGNER) -> list[FieldError]:
    """Validate a signer name: a domain and a path, such as ``example.com/signer-name``."""
    if not name:
        return [required(path)]
    domain, slash, rest = name.partition("/")
    if not slash or "/" in rest:
        text = "must be a fully qualified domain and path of the form 'example.com/signer-name'"
        return [invalid(path, name, text)]
    errors = [too_long(path, MAX_DOMAIN)] if len(domain) > MAX_DOMAIN else []
    errors += _validate_dns_labels(path, domain, check_dns_label)
    if "." not in domain:
        errors.append(invalid(path, domain, "should be a domain with at least two segments separated by dots"))
    errors += _validate_dns_labels(path, rest, check_dns_subdomain)
    if len(name) > MAX_SIGNER:
        errors.append(too_long(path, MAX_SIGNER))
    return errors


def _validate_dns_labels(path: Path, text: str, rule: NameRule) -> list[FieldError]:
    """The errors in the first invalid label of ``text``."""
    for label in text.split("."):
        if messages := rule(label):
            return [invalid(path, text, f"validating label {quote(label)}: {message}") for message in messages]
    return []


def _validate_csr(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors: list[FieldError] = []
    if not spec.get("request"):
        errors.append(
            invalid(_SPEC.child("request"), spec.get("request") or "", "PEM block type must be CERTIFICATE REQUEST")
        )
    usages, path = spec.get("usages") or [], _SPEC.child("usages")
    if not usages:
        errors.append(required(path))
    for position, usage, is_repeat in enumerate_repeats(usages):
        if usage not in USAGES:
            errors.append(not_supported(path.index(position), usage, USAGES))
        if is_repeat:
            errors.append(duplicate(path.index(position), usage))
    errors.extend(validate_signer_name(spec.get("signerName") or ""))
    seconds = spec.get("expirationSeconds")
    if seconds is not None and seconds < MIN_SECONDS:
        text = "may not specify a duration less than 600 seconds (10 minutes)"
        errors.append(invalid(_SPEC.child("expirationSeconds"), seconds, text))
    return errors


def _validate_csr_status(new: Object, old: Object) -> list[FieldError]:
    """Validates that a certificate and a final condition stay, and that Approved and Denied are not both set."""
    path = Path("status", "conditions")
    kinds, before = (
        [condition.get("type") for condition in (csr.get("status") or {}).get("conditions") or ()] for csr in (new, old)
    )
    errors = [
        forbidden(path, f'updates may not remove a condition of type "{kind}"')
        for kind in _FINAL_CONDITIONS
        if kind in before and kind not in kinds
    ]
    stored_errors = list(_validate_csr_conditions(old))  # Earlier releases accepted these.
    errors += [error for error in _validate_csr_conditions(new) if error not in stored_errors]
    if "Approved" in kinds and "Denied" in kinds:
        errors.append(invalid(path, "Denied", "Approved and Denied conditions are mutually exclusive"))
    certificate, old_certificate = ((csr.get("status") or {}).get("certificate") for csr in (new, old))
    if old_certificate and certificate != old_certificate:
        errors.append(forbidden(Path("status", "certificate"), "updates may not modify existing certificate content"))
    elif certificate and not old_certificate and b"-----BEGIN CERTIFICATE-----" not in base64.b64decode(certificate):
        text = "must contain at least one CERTIFICATE PEM block"
        errors.append(invalid(Path("status", "certificate"), "<certificate data>", text))
    elif certificate and not old_certificate:
        messages = check_certificates(base64.b64decode(certificate).decode("ascii", "replace"))
        errors.extend(invalid(Path("status", "certificate"), "<certificate data>", text) for text in messages)
    return errors


def _validate_csr_conditions(obj: Object) -> Iterator[FieldError]:
    seen: set[str] = set()
    for position, condition in enumerate((obj.get("status") or {}).get("conditions") or ()):
        path, kind = Path("status", "conditions").index(position), condition.get("type") or ""
        supported = ("True",) if kind in _FINAL_CONDITIONS else ("False", "True", "Unknown")
        if not kind:
            yield required(path.child("type"))
        if not condition.get("status"):
            yield required(path.child("status"))
        elif condition["status"] not in supported:
            yield not_supported(path.child("status"), condition["status"], supported)
        if kind in seen:
            yield duplicate(path.child("type"), kind)
        seen.add(kind)


def _validate_trust_bundle(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = validate_signer_name(spec["signerName"]) if spec.get("signerName") else []
    if "-----BEGIN CERTIFICATE-----" not in (spec.get("trustBundle") or ""):
        text = "at least one trust anchor must be provided"
        errors.append(invalid(_SPEC.child("trustBundle"), "<value omitted>", text))
    else:
        errors += ratchet(validate_trust_anchors(spec["trustBundle"], _SPEC.child("trustBundle")))
    return errors


def _validate_trust_bundle_update(new: Object, old: Object) -> list[FieldError]:
    after, before = ((bundle.get("spec") or {}).get("signerName") or "" for bundle in (new, old))
    texts = [] if after == before else _make_bundle_name_rule(new)(name_of(new))
    name_errors = [invalid("metadata.name", name_of(new), text) for text in texts]
    return name_errors + validate_immutable(_SPEC.child("signerName"), after, before)


def _make_bundle_name_rule(obj: Object) -> NameRule:
    """The name rule of a ClusterTrustBundle.

    A signer ``example.com/name`` requires the prefix ``example.com:name:``.
    """
    signer = (obj.get("spec") or {}).get("signerName") or ""
    prefix = signer.replace("/", ":") + ":"

    def validate_name(name: str) -> list[str]:
        if not signer:
            message = 'ClusterTrustBundle without signer name must not have ":" in its name'
            return [message] if ":" in name else check_dns_subdomain(name)
        if not name.startswith(prefix):
            return [f"ClusterTrustBundle for signerName {signer} must be named with prefix {prefix}"]
        return check_dns_subdomain(name.removeprefix(prefix))

    return validate_name


def _validate_pod_certificate_request(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = validate_signer_name(spec.get("signerName") or "")
    for owner in ("pod", "serviceAccount", "node"):
        name, uid = spec.get(f"{owner}Name") or "", spec.get(f"{owner}UID") or ""
        errors += [invalid(_SPEC.child(f"{owner}Name"), name, text) for text in check_dns_subdomain(name)]
        if not uid:
            errors.append(invalid(_SPEC.child(f"{owner}UID"), uid, "must not be empty"))
        elif len(uid) > MAX_UID:
            errors.append(too_long(_SPEC.child(f"{owner}UID"), MAX_UID))
    path, annotations = _SPEC.child("unverifiedUserAnnotations"), spec.get("unverifiedUserAnnotations") or {}
    errors += validate_annotations(annotations, path)
    text = 'must be a domain-prefixed key (such as "acme.io/foo")'
    errors += [invalid(path, key.lower(), text) for key in annotations if "/" not in key]
    domain = (spec.get("signerName") or "").partition("/")[0]
    longest = MAX_KUBERNETES_SECONDS if f".{domain}".endswith(".kubernetes.io") else MAX_POD_SECONDS
    seconds = spec["maxExpirationSeconds"]
    if not MIN_POD_SECONDS <= seconds <= longest:
        text = f"must be in the range [{MIN_POD_SECONDS}, {longest}]"
        errors.append(invalid(_SPEC.child("maxExpirationSeconds"), seconds, text))
    return errors


def _build_pod_request_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    decisions = [condition.get("type") for condition in (obj.get("status") or {}).get("conditions") or ()]
    annotations = sorted((spec.get("unverifiedUserAnnotations") or {}).items())
    return [
        name_of(obj),
        *(spec.get(key) or "" for key in ("podName", "serviceAccountName", "nodeName", "signerName")),
        decisions[-1] if decisions else "Pending",
        ",".join(f"{key}={value}" for key, value in annotations) or NONE,
    ]


def _get_pod_request_selectable_fields(obj: Object) -> dict[str, str]:
    spec = obj.get("spec") or {}
    return {f"spec.{key}": spec.get(key) or "" for key in ("signerName", "podName", "nodeName")}


def _set_pod_request_defaults(obj: Object) -> None:
    setdefault(obj.setdefault("spec", {}), "maxExpirationSeconds", MAX_KUBERNETES_SECONDS)


def _format_csr_condition(obj: Object) -> str:
    status = obj.get("status") or {}
    kinds = {condition.get("type") for condition in status.get("conditions") or ()}
    text = "Denied" if "Denied" in kinds else "Approved" if "Approved" in kinds else "Pending"
    if "Failed" in kinds:
        text += ",Failed"
    return f"{text},Issued" if status.get("certificate") else text


def _build_csr_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    seconds = spec.get("expirationSeconds")
    duration = NONE if seconds is None else format_short_duration(seconds)
    return [
        name_of(obj),
        format_object_age(obj, now),
        spec.get("signerName") or NONE,
        spec.get("username") or "",
        duration,
        _format_csr_condition(obj),
    ]


RULES = (
    Rules(
        group=GROUP,
        kind="CertificateSigningRequest",
        namespaced=False,
        name_rule=check_path_segment,
        has_status=True,
        check=_validate_csr,
        check_status=_validate_csr_status,
        selectable_fields=lambda obj: {"spec.signerName": (obj.get("spec") or {}).get("signerName") or ""},
        columns=parse_columns("Name", "Age", "SignerName", "Requestor", "RequestedDuration", "Condition"),
        row=_build_csr_row,
    ),
    Rules(
        group=GROUP,
        kind="ClusterTrustBundle",
        namespaced=False,
        name_rule_of=_make_bundle_name_rule,
        unconditional_update=False,
        check=_validate_trust_bundle,
        check_update=_validate_trust_bundle_update,
        selectable_fields=lambda obj: {"spec.signerName": (obj.get("spec") or {}).get("signerName") or ""},
        columns=parse_columns("Name", "SignerName"),
        row=lambda obj, _now: [name_of(obj), (obj.get("spec") or {}).get("signerName") or NONE],
    ),
    Rules(
        group=GROUP,
        kind="PodCertificateRequest",
        has_status=True,
        unconditional_update=False,
        default=_set_pod_request_defaults,
        check_new=_validate_pod_certificate_request,
        columns=parse_columns(
            "Name", "PodName", "ServiceAccountName", "NodeName", "SignerName", "State", "UnverifiedUserAnnotations"
        ),
        row=_build_pod_request_row,
        selectable_fields=_get_pod_request_selectable_fields,
        check_update=lambda new, old: validate_immutable(_SPEC, new.get("spec"), old.get("spec")),
    ),
)
