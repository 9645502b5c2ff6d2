"""Measures from inside a pod what the pod reaches. Two pods run the machine's Python in a temporary namespace."""

import json
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from importlib.resources import files
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from orchestrator.cli.doctor.findings import Finding, report_error, report_ok, report_warning
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE
from orchestrator.kubelet.runtime.docker.tool import SYSTEM_DIRECTORIES, locate_python
from orchestrator.kubelet.volumes.node_files import INTERPRETER_PATHS
from orchestrator.machine_network.netlink import read_interface_networks

Object = dict[str, Any]
SUBJECT = "pod network"
NAMESPACES = "/api/v1/namespaces"
NODE_TARGET = "its node"
PORT = 8080
STEP_SECONDS = 45.0
POLL_SECONDS = 0.2


def check_pod_network(connection: ApiConnection, node_name: str, domain: str) -> Iterator[Finding]:
    """``node_name`` is a node of this machine, so no packet leaves the machine."""
    try:
        node = connection.get(f"/api/v1/nodes/{node_name}")
        with _open_namespace(connection) as namespace:
            results, pod_ip = _measure_connections(connection, namespace, node, domain)
    except CommandError as error:
        yield report_warning(SUBJECT, f"it was not measured: {error}", "run `podium why`, and try again")
        return
    networks = [network for network, _ in read_interface_networks() if ip_address(pod_ip) in network]
    yield from judge_results(results, str(max(networks, key=lambda network: network.prefixlen, default="")))


def judge_results(results: dict[str, Object], pod_range: str) -> Iterator[Finding]:
    """``pod_range`` is "" if the packets of pods do not pass this machine's firewall, as with a rootless engine."""
    if reached := [name for name, result in results.items() if not result["error"]]:
        gap = "" if NODE_TARGET in results else "; not checked: its node, which serves no port for pods"
        yield report_ok(SUBJECT, f"a pod reaches {', '.join(reached)}{gap}")
    for name, result in results.items():
        host, port, error = result["host"], result["port"], result["error"]
        if not error:
            continue
        remedy = "run `podium status`, and read `podium logs --daemon`"
        if pod_range and name == NODE_TARGET:
            rule = f"sudo ufw allow from {pod_range} to {host} port {port} proto tcp"
            remedy = f"open this port and your host ports in the firewall; with ufw, run `{rule}`"
        elif pod_range:
            remedy = f"let the firewall accept and forward packets from {pod_range}; or {remedy}"
        report = report_warning if name == NODE_TARGET else report_error
        yield report(SUBJECT, f"a pod does not reach {name} ({host}{f' port {port}' * bool(port)}: {error})", remedy)


@contextmanager
def _open_namespace(connection: ApiConnection) -> Iterator[str]:
    metadata = {"generateName": "podium-doctor-", "labels": {"pod-security.kubernetes.io/enforce": "privileged"}}
    name = connection.request("POST", NAMESPACES, None, {"metadata": metadata})[1]["metadata"]["name"]
    try:
        _wait_for("a ServiceAccount", lambda: connection.get(f"{NAMESPACES}/{name}/serviceaccounts")["items"])
        yield name
    finally:
        connection.request("DELETE", f"{NAMESPACES}/{name}")
        query = {"fieldSelector": f"metadata.name={name}"}
        with suppress(CommandError):  # The cluster completes a slow deletion by itself.
            _wait_for("the deletion", lambda: not connection.get(NAMESPACES, query)["items"])


def _measure_connections(
    connection: ApiConnection, namespace: str, node: Object, domain: str
) -> tuple[dict[str, Object], str]:
    """The result for each target, and the address of a pod."""
    path = f"{NAMESPACES}/{namespace}"

    def run_pod(name: str, argument: str, phase: str) -> Object:
        connection.request("POST", f"{path}/pods", None, _build_pod(name, node["metadata"]["name"], argument))

        def read_status() -> Object | None:
            status: Object = connection.get(f"{path}/pods/{name}")["status"]
            if status["phase"] == "Failed":
                raise CommandError(f"a test pod failed: {status.get('message') or 'Python did not run in it'}")
            return status if status["phase"] == phase else None

        return dict(_wait_for("a test pod", read_status))

    service = {"metadata": {"name": "server"}, "spec": {"selector": {"app": "server"}, "ports": [{"port": PORT}]}}
    cluster_ip = connection.request("POST", f"{path}/services", None, service)[1]["spec"]["clusterIP"]
    server = run_pod("server", str(PORT), "Running")
    targets = {
        "another pod": (server["podIP"], PORT),
        "a Service": (cluster_ip, PORT),
        "cluster DNS": (f"kubernetes.default.svc.{domain}.", 0),
        "the API server": (connection.get(f"{NAMESPACES}/default/services/kubernetes")["spec"]["clusterIP"], 443),
    }
    kubelet_port = node["status"].get("daemonEndpoints", {}).get("kubeletEndpoint", {}).get("Port")
    if kubelet_port and not ip_address(server["hostIP"]).is_loopback:
        targets[NODE_TARGET] = (server["hostIP"], kubelet_port)
    run_pod("client", json.dumps(targets), "Succeeded")
    return json.loads(connection.get_text(f"{path}/pods/client/log").splitlines()[-1]), server["podIP"]


def _build_pod(name: str, node: str, argument: str) -> Object:
    python, prefix, paths = locate_python()
    system = [path for path in paths if path in SYSTEM_DIRECTORIES]  # A node of kind shows no more than these.
    paths = [*system, *(path for path in INTERPRETER_PATHS if not any(map(Path(path).is_relative_to, system)))]
    volumes = {f"host-{number}": path for number, path in enumerate(paths)}
    container = {
        "name": name,
        "image": PAUSE_IMAGE,
        "command": [python, "-I", "-S", "-c", files(__package__).joinpath("pod_probe.py").read_text(), name, argument],
        "env": [{"name": "LD_LIBRARY_PATH", "value": f"{prefix}/lib"}],
        "volumeMounts": [{"name": volume, "mountPath": path, "readOnly": True} for volume, path in volumes.items()],
    }
    spec = {
        "nodeName": node,
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "terminationGracePeriodSeconds": 1,
        "tolerations": [{"operator": "Exists"}],
        "containers": [container],
        "volumes": [{"name": volume, "hostPath": {"path": path}} for volume, path in volumes.items()],
    }
    return {"metadata": {"name": name, "labels": {"app": name}}, "spec": spec}


def _wait_for(description: str, check: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + STEP_SECONDS
    while not (result := check()):
        if time.monotonic() > deadline:
            raise CommandError(f"{description} was not ready within {STEP_SECONDS:g} s")
        time.sleep(POLL_SECONDS)
    return result
