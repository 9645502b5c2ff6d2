"""Starts a daemon with the built-in store, or an etcd and the daemons that share it."""

import json
import shutil
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from bench.api.servers import ApiServerUnderLoad, create_unverified_context
from bench.kubernetes.systems import run_program
from orchestrator.bench.burner.readiness import list_stages
from orchestrator.bench.failure import BenchmarkError
from orchestrator.cluster.host.ports import find_free_port
from tests.oracle.record import TOKEN
from tests.store.etcd import run_etcd_cluster

START_SECONDS = 90.0
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"


@dataclass
class DaemonCluster:
    servers: list[ApiServerUnderLoad] = field(default_factory=list)
    etcd_pids: list[int] = field(default_factory=list)


@contextmanager
def run_daemons(folder: Path, count_on_etcd: int, *, nodes: int, place: str) -> Iterator[DaemonCluster]:
    """A count of 0 starts one daemon with the built-in store. Several daemons have equal shares of the nodes."""
    cluster = DaemonCluster()
    (folder / "tokens.csv").write_text(f'{TOKEN},admin,admin-uid,"system:masters"\n')
    command = [sys.executable, "-m", "orchestrator.cli.main", "up", "--runtime=simulated", f"--place={place}"]
    command.append(f"--token-auth-file={folder / 'tokens.csv'}")
    with ExitStack() as stack:
        if count_on_etcd:
            [(url, etcd)] = stack.enter_context(run_etcd_cluster([folder / "etcd"])).items()
            cluster.etcd_pids.append(etcd.pid)
            command.append(f"--store={url.replace('http://', 'etcd://')}")
        count, started_nodes = count_on_etcd or 1, 0
        members = {number + 1: f"tcp://127.0.0.1:{find_free_port()}" for number in range(count)}
        for number in range(count):
            share = len(range(number, nodes, count))
            data_dir, address = folder / f"podium-{number}", f"127.0.0.1:{find_free_port()}"
            if number:
                shutil.copytree(folder / "podium-0" / "pki", data_dir / "pki")
            options = [f"--data-dir={data_dir}", f"--listen={address}", f"--nodes={share}"]
            if count > 1:
                data_dir.with_suffix(".yaml").write_text(json.dumps({"member": number + 1, "members": members}))
                options.append(f"--config={data_dir.with_suffix('.yaml')}")
            log, headers = data_dir.with_suffix(".log"), {"Authorization": f"Bearer {TOKEN}"}
            pid = stack.enter_context(run_program([*command, *options], log))
            server = ApiServerUnderLoad(f"https://{address}", create_unverified_context(), (pid,), headers, TOKEN)
            started_nodes += share
            _wait_for_nodes(server, started_nodes, log)
            cluster.servers.append(server)
        if count > 1:
            _wait_for_two_leaders(cluster.servers[0])
        yield cluster


def _wait_for_two_leaders(server: ApiServerUnderLoad) -> None:
    deadline = time.monotonic() + START_SECONDS
    while time.monotonic() < deadline:
        specs = [
            json.loads(server.get(f"{LEASES}/kube-{name}"))["spec"] for name in ("scheduler", "controller-manager")
        ]
        if len({spec.get("holderIdentity") for spec in specs} - {None}) == 2:
            return
        time.sleep(0.2)
    raise BenchmarkError("the scheduler and the controllers still lead on the same daemon")


def _wait_for_nodes(server: ApiServerUnderLoad, count: int, log: Path) -> None:
    deadline = time.monotonic() + START_SECONDS
    while time.monotonic() < deadline:
        with suppress(OSError):
            nodes = json.loads(server.get("/api/v1/nodes"))["items"]
            if sum("Ready" in list_stages(node) and not node["spec"].get("taints") for node in nodes) == count:
                return
        time.sleep(0.2)
    raise BenchmarkError(f"the daemon did not start; its log ends with:\n{log.read_text()[-800:]}")
