"""``podium up --demo``: applies a manifest, waits until its Deployments are ready and its NodePorts answer."""

import asyncio
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.manifests import read_manifests
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import DEPLOYMENTS, NODES, Kind, find_kind
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.cluster.host.ports import is_port_free
from orchestrator.daemon.progress import format_duration

LOOPBACK = "127.0.0.1"
READY_SECONDS = 60.0
RESPONSE_SECONDS = 10.0
POLL_SECONDS = 0.02

UrlFormatter = Callable[[int], str]


def run_demo(
    manifest: Path,
    kubeconfig: Path,
    *,
    is_named: bool = False,
    format_url: UrlFormatter | None = None,
    checks_ports: bool = True,
) -> None:
    """Print one line with the Deployments and the URLs. Raises ``CommandError`` when something does not get ready.

    Only one cluster can have a NodePort at 127.0.0.1, so the URLs of a named cluster have the address of a node.
    ``format_url`` gives the URL of a NodePort that is published elsewhere. ``checks_ports`` is false if this machine
    cannot reach them.
    """
    documents = [entry.object for entry in read_manifests([str(manifest)])]
    ports = [port for document in documents for port in _list_node_ports(document)] if checks_ports else []
    print(
        asyncio.run(_apply_and_wait(manifest, documents, kubeconfig, ports, is_named=is_named, format_url=format_url))
    )


async def _apply_and_wait(
    manifest: Path,
    documents: list[Object],
    kubeconfig: Path,
    ports: list[int],
    *,
    is_named: bool,
    format_url: UrlFormatter | None,
) -> str:
    transport = HttpTransport(load_kubeconfig(kubeconfig))
    try:
        client = Client(transport)
        began = time.monotonic()
        is_loopback_free = not is_named and all(is_port_free(LOOPBACK, port) for port in ports)
        for document in documents:
            document.setdefault("metadata", {}).setdefault("namespace", "default")
            await client.apply(_resolve_kind(document), document)
        summary_parts = [f"applied {manifest}"]
        for document in documents:
            if document["kind"] == "Deployment":
                summary_parts.append(await _wait_for_deployment(client, document, began))
        host = LOOPBACK if is_loopback_free else await _find_node_address(client)
        urls = [format_url(port) if format_url else f"http://{host}:{port}" for port in ports]
        summary_parts += [await _wait_for_node_port(url) for url in urls]
        return " · ".join(summary_parts)
    except StatusError as error:
        raise CommandError(f"{manifest}: {error}") from error
    finally:
        await transport.close()


def _resolve_kind(document: Object) -> Kind:
    kind = find_kind(document["apiVersion"], document["kind"])
    if kind is None:
        raise CommandError(f"{document['apiVersion']} {document['kind']}: unknown kind")
    return kind


async def _wait_for_deployment(client: Client, document: Object, began: float) -> str:
    name, namespace = document["metadata"]["name"], document["metadata"]["namespace"]
    ready = wanted = 0
    while time.monotonic() < began + READY_SECONDS:
        live = await client.get(DEPLOYMENTS, name, namespace)
        wanted, ready = live["spec"]["replicas"], live.get("status", {}).get("readyReplicas", 0)
        if ready == wanted and live["status"].get("updatedReplicas") == wanted:
            return f"deployment/{name} {ready}/{wanted} ready in {format_duration(time.monotonic() - began)}"
        await asyncio.sleep(POLL_SECONDS)
    progress = f"{ready} of {wanted} pods ready after {READY_SECONDS:.0f} s"
    raise CommandError(f"deployment/{name}: {progress}; `podium why deployment/{name}` says why")


def _list_node_ports(document: Object) -> list[int]:
    if document["kind"] != "Service":
        return []
    return [port["nodePort"] for port in document["spec"].get("ports", ()) if "nodePort" in port]


async def _find_node_address(client: Client) -> str:
    nodes = (await client.list(NODES)).objects()
    addresses = (address for node in nodes for address in node.get("status", {}).get("addresses") or ())
    return next((address["address"] for address in addresses if address["type"] == "InternalIP"), LOOPBACK)


async def _wait_for_node_port(url: str) -> str:
    deadline = time.monotonic() + RESPONSE_SECONDS
    while time.monotonic() < deadline:
        if await asyncio.to_thread(_fetch_http_status, url) is not None:
            return f"{url} answers"
        await asyncio.sleep(POLL_SECONDS)
    raise CommandError(f"{url} does not answer; `podium why` lists the problems")


def _fetch_http_status(url: str) -> Any:
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=2) as response:
            return response.status
    except urllib.error.URLError, OSError:
        return None
