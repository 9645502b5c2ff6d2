"""Starts the two compared systems, each with the same number of nodes and the same token for its administrator."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bench.api.servers import START_SECONDS, ApiServerUnderLoad, create_unverified_context
from orchestrator.bench.burner.readiness import list_stages
from orchestrator.bench.failure import BenchmarkError
from orchestrator.cluster.host.ports import find_free_port
from tests.oracle.record import TOKEN, apiserver_command

NODES = 100
CLIENT_QPS = 5000
"""The limit of the controller manager's and the scheduler's requests, which is high enough never to apply."""
CONTROL_PLANE = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
STAGE_PATTERNS = ("node/fast/*initialize.yaml", "node/heartbeat-with-lease/node-*.yaml", "pod/fast/pod-*.yaml")


@dataclass(frozen=True)
class Peers:
    """The paths of the programs of Kubernetes, and of KWOK's stages."""

    programs: dict[str, str]
    stages: list[Path]


def find_programs(folder: Path, node_agent: str) -> dict[str, str]:
    programs = {}
    for name in (*CONTROL_PLANE, node_agent):
        path = next((path for path in folder.rglob(name) if path.is_file()), None)
        if path is None:
            raise BenchmarkError(f"there is no program {name} in {folder}")
        programs[name] = str(path.absolute())
    return programs


def find_peers(folder: Path, stages: Path | None) -> Peers:
    programs = find_programs(folder, "kwok")
    if stages is None:
        modules = Path(os.environ.get("GOMODCACHE") or Path.home() / "go/pkg/mod")
        stages = max(modules.glob("sigs.k8s.io/kwok@*/kustomize/stage"), default=folder)
    if not all(files := [sorted(stages.absolute().glob(pattern)) for pattern in STAGE_PATTERNS]):
        raise BenchmarkError("KWOK's stages are missing; pass --stages with the folder kustomize/stage of its source")
    return Peers(programs, [path for paths in files for path in paths])


@contextmanager
def run_program(command: list[str], log: Path, directory: Path | None = None) -> Iterator[int]:
    """Run a program whose home is the folder of ``log``. Its state is discarded, so it is killed at the end."""
    environment = {**os.environ, "HOME": str(log.parent), "KUBECONFIG": str(log.parent / "user-kubeconfig")}
    with (
        log.open("wb") as output,
        subprocess.Popen(command, stdout=output, stderr=output, env=environment, cwd=directory) as process,
    ):
        try:
            yield process.pid
        finally:
            process.kill()


def _describe_server(folder: Path, port: int) -> ApiServerUnderLoad:
    """Also writes the file ``admin.json``, a kubeconfig."""
    url = f"https://127.0.0.1:{port}"
    kubeconfig = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "bench",
        "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "admin"}}],
        "clusters": [{"name": "bench", "cluster": {"server": url, "insecure-skip-tls-verify": True}}],
        "users": [{"name": "admin", "user": {"token": TOKEN}}],
    }
    (folder / "admin.json").write_text(json.dumps(kubeconfig))
    return ApiServerUnderLoad(url, create_unverified_context(), (), {"Authorization": f"Bearer {TOKEN}"}, TOKEN)


def _wait_until(condition: Callable[[], Any], server: ApiServerUnderLoad, folder: Path) -> None:
    deadline = time.monotonic() + START_SECONDS
    while time.monotonic() < deadline and not any(map(_has_exited, server.pids)):
        with suppress(OSError):
            if condition():
                return
        time.sleep(0.5)
    endings = "".join(f"\n{log.name}: {log.read_text()[-400:]}" for log in folder.glob("*.log"))
    raise BenchmarkError(f"the cluster did not start; its logs end with:{endings}")


def _has_exited(pid: int) -> bool:
    return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None


def wait_for_nodes(server: ApiServerUnderLoad, count: int, folder: Path) -> None:
    def are_nodes_ready() -> bool:
        nodes = json.loads(server.get("/api/v1/nodes"))["items"]
        return sum("Ready" in list_stages(node) and not node["spec"].get("taints") for node in nodes) == count

    _wait_until(are_nodes_ready, server, folder)


@contextmanager
def run_podium(
    folder: Path, *, place: str = "", checkout: Path | None = None, runtime: str = "simulated", nodes: int = NODES
) -> Iterator[ApiServerUnderLoad]:
    """``python -m`` imports Podium from its working directory, which is ``checkout``."""
    port = find_free_port()
    server = _describe_server(folder, port)
    (folder / "tokens.csv").write_text(f'{TOKEN},admin,admin-uid,"system:masters"\n')
    command = [sys.executable, "-m", "orchestrator.cli.main", "up", f"--runtime={runtime}", f"--nodes={nodes}"]
    command += [f"--listen=127.0.0.1:{port}", f"--data-dir={folder / 'data'}"]
    command += [f"--token-auth-file={folder / 'tokens.csv'}", *([f"--place={place}"] if place else [])]
    with run_program(command, folder / "podium.log", checkout) as pid:
        server.pids = (pid,)
        wait_for_nodes(server, nodes, folder)
        yield server


@contextmanager
def run_kubernetes(folder: Path, peers: Peers) -> Iterator[ApiServerUnderLoad]:
    with run_control_plane(folder, peers.programs, {"kwok": _build_kwok_arguments(folder, peers)}) as server:
        for number in range(NODES):
            server.post("/api/v1/nodes", _build_node(number))
        wait_for_nodes(server, NODES, folder)
        yield server


@contextmanager
def run_control_plane(
    folder: Path, programs: dict[str, str], node_agents: dict[str, list[str]]
) -> Iterator[ApiServerUnderLoad]:
    """Run Kubernetes' control plane, and the node agents with their arguments."""
    port, etcd_port = find_free_port(), find_free_port()
    server = _describe_server(folder, port)
    with ExitStack() as stack:

        def start_programs(arguments_by_name: dict[str, list[str]]) -> None:
            for name, arguments in arguments_by_name.items():
                program = run_program([programs[name], *arguments], folder / f"{name}.log")
                server.pids += (stack.enter_context(program),)

        start_programs(_build_server_arguments(folder, port, etcd_port))
        _wait_until(lambda: server.get("/readyz"), server, folder)
        clients, kubeconfig = _build_client_arguments(folder) | node_agents, f"--kubeconfig={folder / 'admin.json'}"
        start_programs({name: [kubeconfig, *arguments] for name, arguments in clients.items()})
        yield server


def _build_server_arguments(folder: Path, port: int, etcd_port: int) -> dict[str, list[str]]:
    client_url, peer_url = f"http://127.0.0.1:{etcd_port}", f"http://127.0.0.1:{find_free_port()}"
    etcd = [f"--data-dir={folder / 'etcd'}", f"--quota-backend-bytes={8 << 30}", "--log-level=error"]
    etcd += [f"--listen-client-urls={client_url}", f"--advertise-client-urls={client_url}"]
    etcd += [f"--listen-peer-urls={peer_url}", f"--initial-advertise-peer-urls={peer_url}"]
    # Kubernetes gets its default storage format, protobuf, and no limits that would slow it down.
    apiserver = [flag for flag in apiserver_command("", folder, port, etcd_port)[1:] if "media-type" not in flag]
    apiserver += ["--max-requests-inflight=4000", "--max-mutating-requests-inflight=2000"]
    apiserver += ["--disable-admission-plugins=ServiceAccount", "--advertise-address=127.0.0.1"]
    return {"etcd": [*etcd, f"--initial-cluster=default={peer_url}"], "kube-apiserver": apiserver}


def _build_client_arguments(folder: Path) -> dict[str, list[str]]:
    common = ["--leader-elect=false", "--secure-port=0"]
    common += [f"--kube-api-qps={CLIENT_QPS}", f"--kube-api-burst={CLIENT_QPS}"]
    manager = [
        "--node-monitor-grace-period=10m",
        "--concurrent-deployment-syncs=20",
        "--concurrent-replicaset-syncs=20",
    ]
    return {
        "kube-controller-manager": [*common, *manager, f"--service-account-private-key-file={folder / 'sa.key'}"],
        "kube-scheduler": common,
    }


def _build_kwok_arguments(folder: Path, peers: Peers) -> list[str]:
    parallelism = dict.fromkeys(("podPlayStageParallelism", "nodePlayStageParallelism", "nodeLeaseParallelism"), 16)
    settings = {"apiVersion": "config.kwok.x-k8s.io/v1alpha1", "kind": "KwokConfiguration", "options": parallelism}
    (folder / "kwok.yaml").write_text(json.dumps(settings))
    kwok = [f"--config={path}" for path in (folder / "kwok.yaml", *peers.stages)]
    return [*kwok, "--manage-all-nodes=true", "--node-lease-duration-seconds=200"]


def _build_node(number: int) -> dict[str, Any]:
    name, capacity = f"node-{number + 1}", {"cpu": "32", "memory": "256Gi", "pods": "110"}
    metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}, "annotations": {"kwok.x-k8s.io/node": "fake"}}
    return {"metadata": metadata, "status": {"capacity": capacity, "allocatable": capacity}}
