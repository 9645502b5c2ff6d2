"""Times the commands on a daemon with simulated nodes. kubectl uses the same daemon as the ``podium`` of this checkout.

Other benchmarks measure ``up`` and ``fork``. The commands that need real containers or further machines are left out.
The store for ``python -m actors`` has as many actors as the cluster has pods.
"""

import asyncio
import json
import math
import os
import resource
import shlex
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import anyio
import yaml

from actors import System
from bench.features.library import PODS_PER_NODE, SMALL, build_deployment, prepare_keys
from bench.kubernetes.systems import run_podium
from orchestrator.bench.burner.processes import read_cpu_seconds
from orchestrator.bench.failure import BenchmarkError
from tests.e2e.binaries import require_binary

PODS_PER_MANIFEST = 30
"""The file ``many.yaml`` has one object for so many pods."""
FILL_SECONDS = 600
QUIET_SECONDS, QUIET_SHARE, QUIET_POLLS = 0.05, 0.2, 200
"""A command starts when the daemon has used less than this share of a core, or after so many polls."""


class Story(NamedTuple):
    """Command lines that together leave the cluster as they found it. Each is timed."""

    lines: Sequence[str]
    has_twin: bool = True
    package: str = ""
    """The lines begin with ``python -m`` and this package. A checkout in which it is no program has no result."""


READS = """
    version
    get pods
    get pods -o wide
    get pods -o name
    get pods -o json
    get pods -o yaml
    get pods -o jsonpath={.items[*].status.podIP}
    get pods -o 'go-template={{range .items}}{{.metadata.name}} {{.status.phase}}{{end}}'
    get pods -o custom-columns=NAME:.metadata.name,IMAGE:.spec.containers[*].image
    get pods --sort-by=.status.podIP
    get pods -A
    get all
    get pod POD
    events
    events -o json
    describe pod POD
    describe deployment web-0
    describe node node-1
    describe pods -l app=web-0
    logs POD
    wait deployment/web-0 --for=condition=Available
    rollout status deployment/web-0
    rollout history deployment/web-0
    auth can-i get pods
    api-resources
    api-versions
    cluster-info
    explain deployment.spec
"""
OWN_READS = """
    status --data-dir=data
    why
    why deployment/web-0
    why --history pod/POD
    history deployment/web-0
    doctor --data-dir=data
    list
    kubeconfig --data-dir=data
    certificate check --data-dir=data
    token list
    store status --data-dir=data
    backup create saved --data-dir=data
"""
STORIES = [
    *(Story([line.strip()]) for line in READS.strip().splitlines()),
    Story(
        [
            "apply -f many.yaml",
            "apply -f many.yaml # unchanged",
            "diff -f many.yaml",
            "delete -f many.yaml --wait=false",
        ]
    ),
    Story(
        [
            "create deployment one --image=app:1 --replicas=0",
            "label deployment/one tier=test",
            """patch deployment/one -p '{"spec":{"minReadySeconds":1}}'""",
            "set image deployment/one app=app:2",
            "scale deployment/one --replicas=1",
            "expose deployment/one --port=80",
            "delete deployment/one service/one",
        ]
    ),
    Story(["cordon node-1", "drain node-1 --dry-run=server", "uncordon node-1"]),
    Story(
        ["create configmap lost", "delete configmap/lost", "undelete configmap/lost", "delete cm/lost"],
        has_twin=False,
    ),
    *(Story([line.strip()], has_twin=False) for line in OWN_READS.strip().splitlines()),
    Story(
        [
            "python -m actors list actors.db",
            "python -m actors show actors.db counters/1",
            "python -m actors export actors.db",
            "python -m actors import copy.db actors.jsonl",
        ],
        has_twin=False,
        package="actors",
    ),
]


class Sample(NamedTuple):
    command_cpu_seconds: float
    wall_seconds: float
    daemon_cpu_seconds: float


@dataclass(frozen=True)
class Site:
    """A daemon, and the folder in which the commands run."""

    folder: Path
    checkout: Path
    pid: int
    pod: str = ""

    def read_daemon_seconds(self) -> float:
        return read_cpu_seconds({"daemon": self.pid})["daemon"]

    def wait_until_quiet(self) -> None:
        for _ in range(QUIET_POLLS):
            before = self.read_daemon_seconds()
            time.sleep(QUIET_SECONDS)
            if self.read_daemon_seconds() - before < QUIET_SHARE * QUIET_SECONDS:
                return

    def run(self, program: Sequence[str], line: str) -> Sample:
        command = [*program, *shlex.split(line.replace("POD", self.pod), comments=True)]
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "PYTHONPATH": str(self.checkout)}
        environment["KUBECONFIG"] = str(self.folder / "data/kubeconfig")
        for path in (self.folder / "saved", *self.folder.glob("copy.db*")):
            path.unlink(missing_ok=True)
        self.wait_until_quiet()
        with (self.folder / "output").open("wb") as output:
            before = self._read_clocks()
            result = subprocess.run(command, cwd=self.folder, env=environment, stdout=output, stderr=subprocess.PIPE)
            sample = Sample(*(now - then for now, then in zip(self._read_clocks(), before, strict=True)))
        if result.returncode:
            raise BenchmarkError(f"{shlex.join(command)} exited with {result.returncode}: {result.stderr.decode()}")
        return sample

    def _read_clocks(self) -> Sample:
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        return Sample(children.ru_utime + children.ru_stime, time.monotonic(), self.read_daemon_seconds())


async def fill_actor_store(folder: Path, count: int) -> None:
    """Write ``actors.db`` with ``count`` durable actors, and its export ``actors.jsonl``."""
    async with System(store=str(folder / "actors.db")) as system:
        await prepare_keys(system, count)
    export = [sys.executable, "-m", "actors", "export", str(folder / "actors.db")]
    (folder / "actors.jsonl").write_bytes((await anyio.run_process(export)).stdout)


@contextmanager
def open_site(checkout: Path, pods: int) -> Iterator[Site]:
    nodes, path = max(3, pods // PODS_PER_NODE), "/apis/apps/v1/namespaces/default/deployments"
    with (
        tempfile.TemporaryDirectory(prefix="podium-bench-") as name,
        run_podium(Path(name), checkout=checkout, nodes=nodes) as server,
    ):
        manifests = [build_deployment(f"idle-{number}", 0) for number in range(math.ceil(pods / PODS_PER_MANIFEST))]
        Path(name, "many.yaml").write_text(yaml.safe_dump_all(manifests))
        asyncio.run(fill_actor_store(Path(name), pods))
        for number in range(pods // SMALL):
            server.post(path, build_deployment(f"web-{number}"))
        deadline = time.monotonic() + FILL_SECONDS
        while sum(item["status"].get("availableReplicas", 0) for item in json.loads(server.get(path))["items"]) < pods:
            if time.monotonic() > deadline:
                raise BenchmarkError(f"{pods} pods were not ready after {FILL_SECONDS} s")
            time.sleep(1)
        [pod] = json.loads(server.get("/api/v1/namespaces/default/pods?limit=1"))["items"]
        yield Site(Path(name), checkout, server.pids[0], pod["metadata"]["name"])


def measure(
    stories: Sequence[Story], checkouts: Mapping[str, Path], pods: int, rounds: int
) -> Iterator[tuple[str, dict[str, list[Sample]]]]:
    """Each line with the samples of each contestant."""
    with ExitStack() as stack:
        podium = [sys.executable, "-m", "orchestrator.cli.main"]
        contestants = {name: (stack.enter_context(open_site(path, pods)), podium) for name, path in checkouts.items()}
        twin = {"kubectl": (contestants["Podium"][0], [str(require_binary("kubectl-1.37"))])}
        for site, program in (contestants | twin).values():
            site.run(program, "get namespaces")  # Fills the cache of the discovery.
        for story in stories:
            samples: dict[str, dict[str, list[Sample]]] = defaultdict(lambda: defaultdict(list))
            for name, (site, program) in [*(contestants | twin if story.has_twin else contestants).items()] * rounds:
                if story.package and not (site.checkout / story.package / "__main__.py").exists():
                    continue
                for line in story.lines:
                    words = ([sys.executable], line.removeprefix("python")) if story.package else (program, line)
                    samples[line][name].append(site.run(*words))
            yield from samples.items()
