"""Describes a Service and its endpoints."""

from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.cli.describe.page import (
    DescribePage,
    add_event_table,
    add_labels_and_annotations,
    add_name_and_namespace,
)

Object = dict[str, Any]
MAX_LISTED_ADDRESSES = 10
"""Maximum number of addresses listed per port; the rest is only counted."""


def describe_service(service: Object, slices: Sequence[Object], events: Sequence[Object], now: float) -> list[str]:
    spec = service["spec"]
    page = DescribePage()
    add_name_and_namespace(page, service)
    add_labels_and_annotations(page, service)
    page.add_field(
        "Selector", ",".join(f"{key}={value}" for key, value in sorted((spec.get("selector") or {}).items()))
    )
    page.add_field("Type", spec.get("type"))
    page.add_field("IP Family Policy", spec.get("ipFamilyPolicy"))
    page.add_field("IP Families", ",".join(spec.get("ipFamilies") or ()))
    page.add_field("IP", spec.get("clusterIP"))
    page.add_field("IPs", ",".join(spec.get("clusterIPs") or ()))
    if spec.get("externalName"):
        page.add_field("External Name", spec["externalName"])
    balancers = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    if balancers:
        page.add_field(
            "LoadBalancer Ingress", ", ".join(entry.get("ip") or entry.get("hostname", "") for entry in balancers)
        )
    for port in spec.get("ports") or ():
        name = port.get("name") or "<unset>"
        protocol = port.get("protocol", "TCP")
        page.add_field("Port", f"{name}  {port['port']}/{protocol}")
        page.add_field("TargetPort", f"{port.get('targetPort', port['port'])}/{protocol}")
        if port.get("nodePort"):
            page.add_field("NodePort", f"{name}  {port['nodePort']}/{protocol}")
        page.add_field("Endpoints", format_endpoints(slices, port.get("name") or ""))
    page.add_field("Session Affinity", spec.get("sessionAffinity"))
    if spec.get("externalTrafficPolicy"):
        page.add_field("External Traffic Policy", spec["externalTrafficPolicy"])
    page.add_field("Internal Traffic Policy", spec.get("internalTrafficPolicy"))
    add_event_table(page, events, now)
    return page.render_lines()


def format_endpoints(slices: Sequence[Object], name: str) -> str:
    addresses = []
    for entry in slices:
        number = next((port.get("port") for port in entry.get("ports") or () if (port.get("name") or "") == name), None)
        for endpoint in entry.get("endpoints") or ():
            if number is not None and (endpoint.get("conditions") or {}).get("ready", True):
                addresses += [f"{format_url_host(address)}:{number}" for address in endpoint["addresses"]]
    addresses.sort()
    more = f" + {len(addresses) - MAX_LISTED_ADDRESSES} more..." if len(addresses) > MAX_LISTED_ADDRESSES else ""
    return ",".join(addresses[:MAX_LISTED_ADDRESSES]) + more
