"""A launcher reads the same status, Events and log from a batch program on Docker as from its ``Behaviour``."""

import json
import re
import subprocess
from contextlib import suppress
from functools import partial

import pytest

from orchestrator import Behaviour, Cluster, Rule
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.images import IMAGE, require_docker
from tests.e2e.stories import MEMORY_HOG_SCRIPT

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
WORK = "echo working; while true; do sleep 1; done"
PROGRAMS = {
    "silent": ("true", Behaviour(run_seconds=0)),
    "prints": ("printf 'one\\ntwo\\n\\nvoilà\\n'", Behaviour(run_seconds=0, log_lines=("one\ntwo", "", "voilà"))),
    "prints-later": ("echo a; sleep 2; echo b", Behaviour(run_seconds=2, timed_lines=((0, "a"), (2, "b")))),
    "prints-much": ("seq 20000", Behaviour(run_seconds=0, log_lines=tuple(map(str, range(1, 20001))))),
    "fails": ("echo no disk >&2; exit 3", Behaviour(exit_code=3, error_lines=("no disk",))),
    "reports": ("echo -n 42 > /dev/termination-log", Behaviour(run_seconds=0, termination_message="42")),
    "out-of-memory": (
        f"echo loading; sleep 1; {MEMORY_HOG_SCRIPT}",
        Behaviour(log_lines=("loading",), memory_bytes=2**30),
    ),
    "stopped": (f"trap 'exit 143' TERM; {WORK}", Behaviour(run_seconds=3600, log_lines=("working",))),
    "stopped-and-killed": (WORK, Behaviour(run_seconds=3600, stop_seconds=900, log_lines=("working",))),
}
LOG_QUERIES = (
    *("", "follow=true", "timestamps=true", "tailLines=0", "tailLines=2", "tailLines=1&follow=true", "limitBytes=5"),
    *("limitBytes=33&timestamps=true", "sinceSeconds=9000", "sinceTime=2100-01-01T00:00:00Z", "previous=true"),
)
VARYING = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z")


def build_pod(name):
    container = {"name": "main", "image": IMAGE, "command": ["sh", "-c", PROGRAMS[name][0]]}
    container |= {"resources": {"limits": {"memory": "32Mi"}}, "terminationMessagePolicy": "FallbackToLogsOnError"}
    spec = {"restartPolicy": "Never", "terminationGracePeriodSeconds": 5, "containers": [container]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"program": name}}, "spec": spec}


def mask_times(text):
    return VARYING.sub(lambda time: re.sub(r"\d", "0", time[0]), text)


def read_path(kubectl, environment, path):
    command = [kubectl, "get", "--raw", f"/api/v1/namespaces/default/{path}"]
    result = subprocess.run(command, env=environment, capture_output=True, timeout=60)
    return mask_times((result.stdout + result.stderr).decode(errors="replace"))


def read_status(read, name):
    status = json.loads(read(f"pods/{name}"))["status"]
    for container in status.get("containerStatuses", ()):
        for holder in (container, *container["state"].values()):
            holder.update({key: "" for key in ("containerID", "imageID") if holder.get(key)})
        container["volumeMounts"] = [mount["mountPath"] for mount in container.get("volumeMounts", ())]
    return {key: "" if "IP" in key else value for key, value in status.items()}


def read_events(read, name):
    events = json.loads(read(f"events?fieldSelector=involvedObject.name={name}"))["items"]
    return {(event["type"], event["reason"], event["message"].partition(" to ")[0]) for event in events}


@pytest.fixture(scope="module")
def daemon(newest_kubectl, tmp_path_factory):
    require_docker()
    daemon = Daemon(tmp_path_factory.mktemp("batch"), "docker", newest_kubectl)
    daemon.up()
    yield daemon
    with suppress(CommandFailed):
        daemon.down("--grace-period", "1")


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_launcher_reads_the_same_from_both_runtimes(daemon, newest_kubectl, name, tmp_path):
    with Cluster.start(nodes=1, serve=True, clock="virtual", behaviours=[Rule(PROGRAMS[name][1])]) as cluster:
        (tmp_path / "config").write_text(cluster.kubeconfig())
        real = partial(read_path, newest_kubectl, daemon.environment())
        simulated = partial(read_path, newest_kubectl, daemon.environment() | {"KUBECONFIG": str(tmp_path / "config")})
        daemon.apply(json.dumps(build_pod(name)))
        cluster.apply(build_pod(name))
        cluster.advance(seconds=10)
        if name.startswith("stopped"):
            daemon.wait("the first line", lambda: real(f"pods/{name}/log") == "working\n")
            expiry = {"spec": {"activeDeadlineSeconds": 1}}
            daemon.kubectl("patch", "pod", name, f"--patch={json.dumps(expiry)}")
            cluster.patch(f"pod/{name}", expiry)
        cluster.advance(seconds=30)
        for read_part in (read_status, read_events):
            expected, read_real = read_part(simulated, name), partial(read_part, real, name)
            with suppress(AssertionError):  # The comparison below shows the difference.
                daemon.wait("the final state", lambda: read_real() == expected, 20, 0.5)  # noqa: B023
            assert read_real() == expected
        for query in LOG_QUERIES:
            assert simulated(f"pods/{name}/log?{query}") == real(f"pods/{name}/log?{query}"), query
