"""Defaults and table columns of Ingress, IngressClass, NetworkPolicy, ServiceCIDR and IPAddress."""

from typing import Any

from orchestrator.api.groups.core.service_table import balancer_addresses
from orchestrator.api.groups.networking_validation import (
    validate_ingress,
    validate_ingress_class,
    validate_ingress_class_update,
    validate_ingress_status,
    validate_ingress_update,
    validate_ip_address,
    validate_ip_address_name,
    validate_ip_address_update,
    validate_network_policy,
    validate_new_ingress,
    validate_service_cidr,
    validate_service_cidr_update,
)
from orchestrator.api.kind_warnings import (
    UpdateWarningRules,
    collect_load_balancer_warnings,
    warn_noncanonical_address,
    warn_noncanonical_addresses,
)
from orchestrator.api.strategy import Rules, no_op, setdefault, spec_changed, with_zero_values
from orchestrator.api.table_cells import NONE, format_object_age, join_truncated, name_of, parse_columns
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.selectors import format_selector


def _set_network_policy_defaults(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "podSelector", {})
    for direction in ("ingress", "egress"):
        for rule in spec.get(direction) or ():
            for port in rule.get("ports") or ():
                setdefault(port, "protocol", "TCP")
    if not spec.get("policyTypes"):
        spec["policyTypes"] = ["Ingress", "Egress"] if spec.get("egress") else ["Ingress"]


def _set_ingress_class_defaults(obj: Object) -> None:
    parameters = obj.setdefault("spec", {}).get("parameters")
    if parameters is not None:
        setdefault(parameters, "scope", "Cluster")


def _build_ingress_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    hosts = [rule["host"] for rule in spec.get("rules") or () if rule.get("host")]
    return [
        name_of(obj),
        spec.get("ingressClassName") or NONE,
        join_truncated(hosts) or "*",
        ",".join(balancer_addresses(obj.get("status") or {})),
        ", ".join(map(str, _list_ingress_ports(obj.get("status") or {})[: 2 if spec.get("tls") else 1])),
        format_object_age(obj, now),
    ]


def _list_ingress_ports(status: Object) -> list[int]:
    """The HTTP port and the HTTPS port. Podium's router names them in the status if they are not the usual ones."""
    entries = (status.get("loadBalancer") or {}).get("ingress") or [{}]
    ports = [port.get("port", 0) for port in entries[0].get("ports") or ()]
    return ports if len(ports) == 2 and ports != [443, 80] else [80, 443]


def _build_ingress_class_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    parameters = spec.get("parameters")
    text = NONE
    if parameters:
        group = parameters.get("apiGroup")
        kind = f"{parameters.get('kind')}.{group}" if group else parameters.get("kind")
        text = f"{kind}/{parameters.get('name')}"
    return [name_of(obj), spec.get("controller") or "", text, format_object_age(obj, now)]


def _build_network_policy_row(obj: Object, now: float) -> list[Any]:
    return [
        name_of(obj),
        format_selector((obj.get("spec") or {}).get("podSelector") or {}),
        format_object_age(obj, now),
    ]


def _build_service_cidr_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), ",".join((obj.get("spec") or {}).get("cidrs") or ()), format_object_age(obj, now)]


def _build_ip_address_row(obj: Object, now: float) -> list[Any]:
    parent = (obj.get("spec") or {}).get("parentRef") or {}
    resource = ".".join(filter(None, (parent.get("resource"), parent.get("group")))).lower()
    parts = (resource, parent.get("namespace"), parent.get("name"))
    return [name_of(obj), "/".join(filter(None, parts)) or NONE, format_object_age(obj, now)]


def _collect_ingress_warnings(obj: Object) -> list[str]:
    key = "kubernetes.io/ingress.class"
    if key in (obj["metadata"].get("annotations") or ()) and "ingressClassName" not in obj["spec"]:
        return [f"annotation \"{key}\" is deprecated, please use 'spec.ingressClassName' instead"]
    return []


def _collect_network_policy_warnings(obj: Object) -> list[str]:
    warnings: list[str] = []
    for direction, side in (("ingress", "from"), ("egress", "to")):
        for position, rule in enumerate(obj["spec"].get(direction) or ()):
            for number, peer in enumerate(rule.get(side) or ()):
                if block := peer.get("ipBlock"):
                    path = Path("spec", direction).index(position).child(side).index(number).child("ipBlock")
                    warnings += warn_noncanonical_address(block.get("cidr") or "", path.child("cidr"))
                    warnings += warn_noncanonical_addresses(block.get("except"), path.child("except"))
    return warnings


_GROUP = "networking.k8s.io"

RULES = (
    UpdateWarningRules(
        group=_GROUP,
        kind="Ingress",
        default=with_zero_values(no_op),
        warn=_collect_ingress_warnings,
        warn_status=collect_load_balancer_warnings,
        has_status=True,
        bumps_generation=spec_changed,
        check=validate_ingress,
        check_new=validate_new_ingress,
        check_update=validate_ingress_update,
        check_status=validate_ingress_status,
        columns=parse_columns("Name", "Class", "Hosts", "Address", "Ports", "Age"),
        row=_build_ingress_row,
    ),
    Rules(
        group=_GROUP,
        kind="IngressClass",
        namespaced=False,
        bumps_generation=spec_changed,
        default=_set_ingress_class_defaults,
        update_errors_first=True,
        check=validate_ingress_class,
        check_update=validate_ingress_class_update,
        columns=parse_columns("Name", "Controller", "Parameters", "Age"),
        row=_build_ingress_class_row,
    ),
    UpdateWarningRules(
        group=_GROUP,
        kind="NetworkPolicy",
        warn=_collect_network_policy_warnings,
        warn_update=lambda new, _old: _collect_network_policy_warnings(new),
        bumps_generation=spec_changed,
        default=_set_network_policy_defaults,
        check=validate_network_policy,
        columns=parse_columns("Name", "Pod-Selector", "Age"),
        row=_build_network_policy_row,
    ),
    Rules(
        group=_GROUP,
        kind="ServiceCIDR",
        namespaced=False,
        has_status=True,
        check_new=validate_service_cidr,
        check_update=validate_service_cidr_update,
        columns=parse_columns("Name", "CIDRs", "Age"),
        row=_build_service_cidr_row,
    ),
    Rules(
        group=_GROUP,
        kind="IPAddress",
        namespaced=False,
        name_rule=validate_ip_address_name,
        check=validate_ip_address,
        check_update=validate_ip_address_update,
        columns=parse_columns("Name", "ParentRef"),
        row=_build_ip_address_row,
    ),
)
