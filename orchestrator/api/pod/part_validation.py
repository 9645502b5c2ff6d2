"""Validation of the parts of a pod spec that few pods have: its own DNS configuration, and resource claims."""

from orchestrator.api.ratcheting import ratchet
from orchestrator.api.value_validation import validate_format
from orchestrator.apimachinery.addresses import validate_ip
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, duplicate, invalid, required
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain

MAX_NAMESERVERS = 3
MAX_SEARCHES = 32
MAX_SEARCH_CHARACTERS = 2048


def validate_dns(config: Object | None, policy: str | None, path: Path) -> list[FieldError]:
    servers = (config or {}).get("nameservers") or []
    if policy == "None":
        if config is None:
            return [required(path, "must provide `dnsConfig` when `dnsPolicy` is None")]
        if not servers:
            text = "must provide at least one DNS nameserver when `dnsPolicy` is None"
            return [required(path.child("nameservers"), text)]
    errors: list[FieldError] = []
    config = config or {}
    if len(servers) > MAX_NAMESERVERS:
        text = f"must not have more than {MAX_NAMESERVERS} nameservers"
        errors.append(invalid(path.child("nameservers"), servers, text))
    for position, server in enumerate(servers):
        errors.extend(validate_ip(path.child("nameservers").index(position), server))
    errors.extend(_validate_dns_searches(config.get("searches") or [], path.child("searches")))
    errors.extend(
        required(path.child("options").index(position), "must not be empty")
        for position, option in enumerate(config.get("options") or ())
        if not option.get("name")
    )
    return errors


def _validate_dns_searches(searches: list[str], path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    if len(searches) > MAX_SEARCHES:
        errors.append(invalid(path, searches, f"must not have more than {MAX_SEARCHES} search paths"))
    if len(" ".join(searches)) > MAX_SEARCH_CHARACTERS:
        text = f"must not have more than {MAX_SEARCH_CHARACTERS} characters (including spaces) in the search list"
        errors.append(invalid(path, searches, text))
    for position, search in enumerate(searches):
        name = search.removesuffix(".")
        if search != "." and check_dns_subdomain(name.replace("_", "a")):
            errors.extend(invalid(path.index(position), name, text) for text in check_dns_subdomain(name))
        elif any(label.endswith("_") or label.startswith(("__", "_-")) for label in name.split(".")):
            errors.extend(ratchet(validate_format(path.index(position), name, check_dns_subdomain)))
    return errors


def validate_resource_claims(claims: list[Object], path: Path) -> list[FieldError]:
    """Validates ``resourceClaims``: each has a name of its own, and names a claim or a template."""
    errors: list[FieldError] = []
    seen: set[str] = set()
    for position, claim in enumerate(claims):
        place, name = path.index(position), claim.get("name") or ""
        if not name:
            errors.append(required(place.child("name")))
        elif name in seen:
            errors.append(duplicate(place.child("name"), name))
        else:
            errors.extend(invalid(place.child("name"), name, text) for text in check_dns_label(name))
            seen.add(name)
        present_keys = [key for key in ("resourceClaimName", "resourceClaimTemplateName") if claim.get(key) is not None]
        if len(present_keys) > 1:
            text = "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified"
            errors.append(invalid(place, claim, text))
        if not present_keys:
            text = "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`"
            errors.append(invalid(place, claim, text))
        for key in present_keys:
            errors.extend(invalid(place.child(key), claim[key], text) for text in check_dns_subdomain(claim[key]))
    return errors
