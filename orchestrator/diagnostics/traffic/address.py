"""Where the user can connect to a Service or an Ingress."""

import shlex

import msgspec

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import INGRESSES, Kind
from orchestrator.diagnostics.containers import get_runtime_name
from orchestrator.diagnostics.search import Search
from orchestrator.diagnostics.text import format_namespace_flag
from orchestrator.diagnostics.traffic.connection import find_ready_pod, list_tcp_targets

FIRST_UNPRIVILEGED_PORT = 1024
LOCAL_PORT_OFFSET = 9000
"""Avoids 8080 and 8443, at which a daemon without root serves Ingresses."""


class Address(msgspec.Struct, frozen=True):
    """A ``url``, which works at once or while ``command`` runs. Without a URL, the command makes the request."""

    url: str = ""
    command: str = ""


def find_address(kind: Kind, obj: Object, host: str) -> Search[Address | None]:
    """``host`` is the name by which the user reaches the API server. NodePorts and Ingresses listen there too."""
    if kind == INGRESSES:
        return _find_ingress_address(obj)
    pod = yield from find_ready_pod(obj)
    if pod is None or get_runtime_name(pod) == "simulated":
        return None
    for port, _ in list_tcp_targets(obj, pod)[:1]:
        scheme = "https" if port["port"] == 443 or "https" in (port.get("name"), port.get("appProtocol")) else "http"
        if host and port.get("nodePort"):
            return Address(f"{scheme}://{format_url_host(host)}:{port['nodePort']}")
        local = port["port"] + LOCAL_PORT_OFFSET * (port["port"] < FIRST_UNPRIVILEGED_PORT)
        target = f"service/{obj['metadata']['name']} {local}:{port['port']}"
        return Address(f"{scheme}://127.0.0.1:{local}", f"kubectl port-forward{format_namespace_flag(obj)} {target}")
    return None


def _find_ingress_address(ingress: Object) -> Address | None:
    entries = ((ingress.get("status") or {}).get("loadBalancer") or {}).get("ingress")
    if not entries:
        return None
    rule: Object = next(iter(ingress["spec"].get("rules") or ()), {})
    route: Object = next(iter((rule.get("http") or {}).get("paths") or ()), {})
    path = route.get("path", "/") if route.get("pathType") in ("Prefix", "Exact") else "/"
    address = format_url_host(entries[0].get("ip") or entries[0].get("hostname", ""))
    port = next((entry["port"] for entry in entries[0].get("ports") or ()), 80)  # The HTTP port comes first.
    suffix, name = f"{f':{port}' * (port != 80)}{path}", rule.get("host", "").replace("*", "any")
    if not name or (name.endswith(".localhost") and address == "127.0.0.1"):
        return Address(f"http://{name or address}{suffix}")
    return Address(command=shlex.join(("curl", "-H", f"Host: {name}", f"http://{address}{suffix}")))
