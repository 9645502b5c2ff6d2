"""Defaults and table columns of ``networking.k8s.io``: Ingress, IngressClass, NetworkPolicy, ServiceCIDR,
IPAddress."""

from __future__ import annotations

from typing import Any

from orchestrator.api.cells import NONE, age_of, columns, joined, name_of
from orchestrator.api.core.service_table import balancer_addresses
from orchestrator.api.kind_warnings import (
    UpdateWarningRules,
    load_balancer_warnings,
    unusual_address,
    unusual_addresses,
)
from orchestrator.api.networking_validation import (
    address_name,
    check_address,
    check_address_update,
    check_class,
    check_class_update,
    check_ingress,
    check_ingress_status,
    check_new_ingress,
    check_policy,
    check_ranges,
    check_ranges_update,
)
from orchestrator.api.strategy import Rules, filled, nothing, setdefault, spec_changed
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.selectors import selector_text


def _default_policy(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    setdefault(spec, "podSelector", {})
    for direction in ("ingress", "egress"):
        for rule in spec.get(direction) or ():
            for port in rule.get("ports") or ():
                setdefault(port, "protocol", "TCP")
    if not spec.get("policyTypes"):
        spec["policyTypes"] = ["Ingress", "Egress"] if spec.get("egress") else ["Ingress"]


def _default_class(obj: Object) -> None:
    parameters = obj.setdefault("spec", {}).get("parameters")
    if parameters is not None:
        setdefault(parameters, "scope", "Cluster")


def _ingress_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    hosts = [rule["host"] for rule in spec.get("rules") or () if rule.get("host")]
    return [
        name_of(obj),
        spec.get("ingressClassName") or NONE,
        joined(hosts) or "*",
        ",".join(balancer_addresses(obj.get("status") or {})),
        "80, 443" if spec.get("tls") else "80",
        age_of(obj, now),
    ]


def _class_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    parameters = spec.get("parameters")
    text = NONE
    if parameters:
        group = parameters.get("apiGroup")
        kind = f"{parameters.get('kind')}.{group}" if group else parameters.get("kind")
        text = f"{kind}/{parameters.get('name')}"
    return [name_of(obj), spec.get("controller") or "", text, age_of(obj, now)]


def _policy_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), selector_text((obj.get("spec") or {}).get("podSelector") or {}), age_of(obj, now)]


def _keep_metadata(new: Object, old: Object) -> None:
    """A write of a ServiceCIDR's status changes none of the metadata that users own."""
    for key in ("labels", "annotations", "finalizers", "ownerReferences"):
        if key in old["metadata"]:
            new["metadata"][key] = old["metadata"][key]
        else:
            new["metadata"].pop(key, None)


def _cidr_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), ",".join((obj.get("spec") or {}).get("cidrs") or ()), age_of(obj, now)]


def _address_row(obj: Object, now: float) -> list[Any]:
    parent = (obj.get("spec") or {}).get("parentRef") or {}
    resource = ".".join(filter(None, (parent.get("resource"), parent.get("group")))).lower()
    words = (resource, parent.get("namespace"), parent.get("name"))
    return [name_of(obj), "/".join(filter(None, words)) or NONE, age_of(obj, now)]


def _ingress_warnings(obj: Object) -> list[str]:
    key = "kubernetes.io/ingress.class"
    if key in (obj["metadata"].get("annotations") or ()) and "ingressClassName" not in obj["spec"]:
        return [f"annotation \"{key}\" is deprecated, please use 'spec.ingressClassName' instead"]
    return []


def _policy_warnings(obj: Object) -> list[str]:
    found: list[str] = []
    for direction, side in (("ingress", "from"), ("egress", "to")):
        for position, rule in enumerate(obj["spec"].get(direction) or ()):
            for number, peer in enumerate(rule.get(side) or ()):
                if block := peer.get("ipBlock"):
                    path = Path("spec", direction).index(position).child(side).index(number).child("ipBlock")
                    found += unusual_address(block.get("cidr") or "", path.child("cidr"))
                    found += unusual_addresses(block.get("except"), path.child("except"))
    return found


_GROUP = "networking.k8s.io"

RULES = (
    UpdateWarningRules(
        group=_GROUP,
        kind="Ingress",
        default=filled(nothing),
        warn=_ingress_warnings,
        warn_status=load_balancer_warnings,
        has_status=True,
        counts=spec_changed,
        check=check_ingress,
        check_new=check_new_ingress,
        check_status=check_ingress_status,
        columns=columns("Name", "Class", "Hosts", "Address", "Ports", "Age"),
        row=_ingress_row,
    ),
    Rules(
        group=_GROUP,
        kind="IngressClass",
        namespaced=False,
        counts=spec_changed,
        default=_default_class,
        change_first=True,
        check=check_class,
        check_update=check_class_update,
        columns=columns("Name", "Controller", "Parameters", "Age"),
        row=_class_row,
    ),
    UpdateWarningRules(
        group=_GROUP,
        kind="NetworkPolicy",
        warn=_policy_warnings,
        warn_update=lambda new, _old: _policy_warnings(new),
        counts=spec_changed,
        default=_default_policy,
        check=check_policy,
        columns=columns("Name", "Pod-Selector", "Age"),
        row=_policy_row,
    ),
    Rules(
        group=_GROUP,
        kind="ServiceCIDR",
        namespaced=False,
        has_status=True,
        status=_keep_metadata,
        check_new=check_ranges,
        check_update=check_ranges_update,
        columns=columns("Name", "CIDRs", "Age"),
        row=_cidr_row,
    ),
    Rules(
        group=_GROUP,
        kind="IPAddress",
        namespaced=False,
        name_rule=address_name,
        check=check_address,
        check_update=check_address_update,
        columns=columns("Name", "ParentRef"),
        row=_address_row,
    ),
)
