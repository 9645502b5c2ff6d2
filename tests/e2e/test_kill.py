"""``kill -9`` of the daemon in the middle of a rollout: nothing is lost, nothing runs twice, it converges."""

import contextlib
import hashlib
import json
import os
import random
import subprocess
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e import workloads
from tests.e2e.containerd import list_running_pods
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.pod_processes import count_pod_processes

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

PODS = 30
KILLS = 10 if os.environ.get("CI") else 20


@pytest.fixture
def own(runtime: str, newest_kubectl: Path, tmp_path: Path) -> Iterator[Daemon]:
    """A daemon of the test's own, because it does not survive."""
    daemon = Daemon(tmp_path, runtime, newest_kubectl)
    daemon.up()
    try:
        yield daemon
    finally:
        with contextlib.suppress(CommandFailed):
            daemon.down()


def count_running_programs(daemon: Daemon) -> Counter[str]:
    """The number of running programs for each pod and container, read from /proc or from the engine."""
    if daemon.runtime == "cri":
        return Counter(list_running_pods())
    return count_docker_containers(daemon) if daemon.runtime == "docker" else count_pod_processes(daemon)


def count_docker_containers(daemon: Daemon) -> Counter[str]:
    """Containers of this data directory's node, without the attempt in their names; sandboxes do not count."""
    owner = hashlib.sha256(str(daemon.data_dir).encode()).hexdigest()[:12]
    command = ["docker", "ps", "--format", "{{json .}}"]
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    rows = [json.loads(line) for line in lines]
    names = [row["Names"] for row in rows if owner in row["Labels"] and "web" in row["Names"].split("_")]
    return Counter(name.rpartition("_")[0] for name in names)


def has_converged(daemon: Daemon) -> bool:
    live = daemon.json("get", "deployment", "web")
    status = live.get("status", {})
    wanted = live["spec"]["replicas"]
    counts = [status.get(name, 0) for name in ("replicas", "updatedReplicas", "readyReplicas", "availableReplicas")]
    return counts == [wanted] * 4 and status.get("observedGeneration") == live["metadata"]["generation"]


def test_a_killed_daemon_loses_nothing_and_runs_nothing_twice(own: Daemon) -> None:
    """Kills spread over the creation of thirty pods and over rolling updates of them."""
    rng = random.Random(7)
    own.wait("the default account", lambda: own.kubectl("get", "serviceaccount", "default"))
    own.apply(json.dumps(workloads.web(own.runtime, "web", PODS)))
    kills_during_rollout = 0
    for number in range(KILLS):
        time.sleep(rng.uniform(0.05, 1.2))
        own.kubectl("create", "configmap", f"acknowledged-{number}", f"--from-literal=n={number}")
        kills_during_rollout += not has_converged(
            own
        )  # the number of ready pods does not show whether an update is complete
        revision = int(own.json("get", "configmap", f"acknowledged-{number}")["metadata"]["resourceVersion"])
        own.kill()
        own.up()
        assert own.json("get", "configmap", f"acknowledged-{number}")["data"] == {"n": str(number)}
        listed = json.loads(own.kubectl("get", "--raw", "/api/v1/namespaces/default/configmaps"))
        assert int(listed["metadata"]["resourceVersion"]) >= revision
        duplicates = {name: count for name, count in count_running_programs(own).items() if count > 1}
        assert not duplicates
        if has_converged(own):
            own.kubectl("set", "env", "deployment/web", f"ROUND={number}")
    own.wait("the rollout", lambda: has_converged(own), 120)
    assert kills_during_rollout >= KILLS * 3 // 4
    own.wait("only the wanted programs run", lambda: sum(count_running_programs(own).values()) == PODS, 30)
    listed = ("get", "pods", "-l", "app=web")
    own.wait("only the wanted pods are left", lambda: len(own.json(*listed)["items"]) == PODS, 30)
