"""An exec in a simulated container has only the result that a behaviour describes."""

import re

import pytest
import yaml

from orchestrator import Cluster
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule, read_rule

EVERY_COMMAND = {"commands": [{"command": "*"}]}


def build_pod(**fields):
    spec = {"containers": [{"name": "main", "image": "app:1", **fields}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "app"}, "spec": spec}


@pytest.fixture
async def cluster():
    async with Cluster(nodes=1, clock="virtual") as cluster:
        yield cluster


@pytest.mark.parametrize("command", [["false"], ["sh", "-c", 'ls [a-z]* "é😀"\n']])
async def test_an_undescribed_exec_fails_with_the_rule_that_describes_it(cluster, command):
    logging = Rule(Behaviour(log_lines=("up",)))
    cluster.behave(logging)
    await cluster.apply(build_pod())
    await cluster.wait("pod/app")
    with pytest.raises(StatusError, match="no behaviour describes the command") as failure:
        await cluster.exec("pod/app", command)
    cluster.behave(logging, read_rule(yaml.safe_load(re.search(r"the rule (\{.*\}) to", str(failure.value))[1])))
    assert (await cluster.exec("pod/app", command)).returncode == 0
    with pytest.raises(StatusError):
        await cluster.exec("pod/app", ["true"])


async def test_the_first_matching_pattern_answers(cluster):
    answers = [{"command": "cat /etc/*", "output": "text"}, {"command": "cat *", "exitCode": 2}]
    other_image = {"image": "db:*", "commands": [{"command": "*", "exitCode": 9}]}
    cluster.behave(
        *map(read_rule, (other_image, {"image": "app:*", "cpuMillis": 5, "commands": answers}, EVERY_COMMAND))
    )
    await cluster.apply(build_pod())
    await cluster.wait("pod/app")
    results = [await cluster.exec("pod/app", line.split()) for line in ("cat /etc/hosts", "cat other", "date")]
    assert [(result.returncode, result.stdout) for result in results] == [(0, "text"), (2, ""), (0, "")]


@pytest.mark.parametrize(("pattern", "is_ready"), [("other", True), ("ready", False)])
async def test_probes_and_hooks_pass_unless_their_command_is_described(cluster, pattern, is_ready):
    cluster.behave(read_rule({"commands": [{"command": pattern, "exitCode": 1}]}))
    hooks = {"postStart": {"exec": {"command": ["hook"]}}}
    await cluster.apply(build_pod(readinessProbe={"exec": {"command": ["ready"]}}, lifecycle=hooks))
    await cluster.advance(60)
    [status] = (await cluster.get("pod/app")).status.containerStatuses
    assert (status.ready, status.restartCount) == (is_ready, 0)


async def test_a_rule_with_only_commands_lets_a_job_complete(cluster):
    cluster.behave(read_rule(EVERY_COMMAND))
    template = {"spec": build_pod()["spec"] | {"restartPolicy": "Never"}}
    await cluster.apply(
        {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j"}, "spec": {"template": template}}
    )
    await cluster.advance(10)
    assert (await cluster.get("job/j")).status.succeeded == 1


@pytest.mark.parametrize("answer", [{}, {"command": "a", "exitCode": 256}, {"command": "a", "stdout": ""}])
def test_a_malformed_command_is_refused(answer):
    with pytest.raises(ValueError, match=r"commands\[0\]"):
        read_rule({"commands": [answer]})
