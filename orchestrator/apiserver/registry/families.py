"""Settles the IP families of a Service by its policy and by what the cluster has. Pure.

The rules and messages are those of Kubernetes, whose Services have one address or one of each family.
"""

from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, duplicate, invalid, not_supported

SINGLE, PREFER, REQUIRE = "SingleStack", "PreferDualStack", "RequireDualStack"
POLICIES = (PREFER, REQUIRE, SINGLE)
FAMILIES = ("IPv4", "IPv6")
SPEC = Path("spec")
POLICY, LIST, ADDRESSES = SPEC.child("ipFamilyPolicy"), SPEC.child("ipFamilies"), SPEC.child("clusterIPs")


def resolve_ip_families(spec: Object, before: Object, configured: Sequence[str]) -> list[FieldError]:
    """Set ``ipFamilyPolicy`` and ``ipFamilies``. ``before`` is the spec that the Service had, empty for a new one.

    ``configured``: the families of the cluster, the default one first.
    """
    if _keeps_ip_families(spec, before):
        return []
    headless = _get_cluster_ips(spec) == ["None"]
    bare = headless and not spec.get("selector")
    if spec.get("ipFamilyPolicy") is None:
        spec["ipFamilyPolicy"] = before.get("ipFamilyPolicy") or (REQUIRE if bare else SINGLE)
    policy = spec["ipFamilyPolicy"]
    families = list(spec.get("ipFamilies") or ())
    errors = _validate_policy_and_families(policy, families) + _validate_cluster_ips(_get_cluster_ips(spec))
    errors += _validate_ips_match_families(spec, families, headless)
    if errors:
        return errors
    if policy == SINGLE:
        families = _release_secondary_family(spec, before, families)
    errors = _validate_counts_for_policy(spec, before, policy, families)
    if not errors and not headless:
        errors = _infer_families(spec, families, configured)
    if errors:
        return errors
    if not bare:
        errors = _validate_families_configured(policy, families, configured)
    families = families or [configured[0]]
    if policy != SINGLE and len(families) == 1 and (bare or len(configured) == 2):
        families.append(next(family for family in FAMILIES if family != families[0]))
    spec["ipFamilies"] = families
    return errors


def family_of(address: str) -> str:
    return "IPv6" if ":" in address else "IPv4"


def _keeps_ip_families(spec: Object, before: Object) -> bool:
    """Whether an unchanged ``PreferDualStack`` Service keeps its IP families, even if the cluster's have changed."""
    fields = ("type", "clusterIPs", "ipFamilies")
    prefers = before.get("ipFamilyPolicy") == spec.get("ipFamilyPolicy") == PREFER
    return prefers and bool(spec.get("ipFamilies")) and all(spec.get(name) == before.get(name) for name in fields)


def _get_cluster_ips(spec: Object) -> list[str]:
    return spec.get("clusterIPs") or ([spec["clusterIP"]] if spec.get("clusterIP") else [])


def _validate_policy_and_families(policy: str, families: Sequence[str]) -> list[FieldError]:
    """Validates ``ipFamilyPolicy`` and ``ipFamilies``, each without regard to other fields."""
    errors = []
    for position, family in enumerate(families):
        path = LIST.index(position)
        if family not in FAMILIES:
            errors.append(not_supported(path, family, FAMILIES))
        if family in families[:position]:
            errors.append(duplicate(path, family))
    return errors if policy in POLICIES else [*errors, not_supported(POLICY, policy, POLICIES)]


def _validate_cluster_ips(addresses: list[str]) -> list[FieldError]:
    """Validates ``clusterIPs`` without regard to other fields. Each entry must already be a valid address or "None"."""
    if addresses[0:1] == ["None"] and len(addresses) > 1:
        return [invalid(ADDRESSES, addresses, "'None' must be the first and only value")]
    errors = [invalid(ADDRESSES, addresses, "may only hold up to 2 values")] if len(addresses) > 2 else []
    if len(addresses) > 1 and len(set(map(family_of, addresses))) != len(addresses):
        errors.append(invalid(ADDRESSES, addresses, "may specify no more than one IP for each IP family"))
    return errors


def _validate_ips_match_families(spec: Object, families: Sequence[str], headless: bool) -> list[FieldError]:
    """Whether the addresses are of the families that the client names."""
    pairs = [] if headless else list(zip(_get_cluster_ips(spec), families, strict=False))
    return [
        invalid(
            ADDRESSES.index(position), address, f"expected an {family} value as indicated by `ipFamilies[{position}]`"
        )
        for position, (address, family) in enumerate(pairs)
        if family in ("IPv4", "IPv6") and family_of(address) != family
    ]


def _release_secondary_family(spec: Object, before: Object, families: list[str]) -> list[str]:
    """On a change to a single family, drop the second address and the second family if the client left them
    unchanged."""
    if len(_get_cluster_ips(spec)) == 2 and _get_cluster_ips(spec) == before.get("clusterIPs"):
        spec["clusterIPs"] = _get_cluster_ips(spec)[:1]
    return families[:1] if families == before.get("ipFamilies") else families


def _validate_counts_for_policy(spec: Object, before: Object, policy: str, families: Sequence[str]) -> list[FieldError]:
    addresses = _get_cluster_ips(spec)
    if policy == SINGLE:
        text = "must be 'RequireDualStack' or 'PreferDualStack' when multiple {} are specified"
        lists = (("cluster IPs", addresses), ("IP families", families))
        return [invalid(POLICY, policy, text.format(description)) for description, values in lists if len(values) == 2]
    text = "must be 'SingleStack' to release the secondary {}"
    changes = (("cluster IP", addresses, "clusterIPs"), ("IP family", families, "ipFamilies"))
    return [
        invalid(POLICY, policy, text.format(description))
        for description, values, name in changes
        if values and len(values) < len(before.get(name) or ())
    ]


def _infer_families(spec: Object, families: list[str], configured: Sequence[str]) -> list[FieldError]:
    """Append to ``families`` the IP family of each further cluster IP. Returns errors for unconfigured families."""
    addresses, errors = _get_cluster_ips(spec), []
    for position, address in enumerate(addresses[len(families) :], len(families)):
        family = family_of(address)
        if family in configured:
            families.append(family)
        else:
            errors.append(invalid(ADDRESSES.index(position), addresses, f"{family} is not configured on this cluster"))
    return errors


def _validate_families_configured(policy: str, families: Sequence[str], configured: Sequence[str]) -> list[FieldError]:
    errors = []
    if policy == REQUIRE and len(configured) < 2:
        errors.append(invalid(POLICY, policy, "this cluster is not configured for dual-stack services"))
    missing = [(position, family) for position, family in enumerate(families) if family not in configured]
    return errors + [
        invalid(LIST.index(position), family, "not configured on this cluster") for position, family in missing
    ]
