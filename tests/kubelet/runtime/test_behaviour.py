"""Each field of a ``Behaviour`` has its effect or causes a warning."""

import asyncio
import sys
from math import inf

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.kubelet.runtime.runtime import LogOptions
from orchestrator.kubelet.runtime.simulated_log import MAX_LOG_BYTES, AttachedSession, SimulatedLog

JOB = {"batch.kubernetes.io/job-name": "task"}
COMPLETED, INTERRUPTED, OOM_KILLED = (0, "Completed"), (143, "Error"), (137, "OOMKilled")


def build_pod(labels=JOB, limit="100Mi"):
    container = {"name": "main", "image": "task:1", "resources": {"limits": {"memory": limit}}}
    container["terminationMessagePolicy"] = "FallbackToLogsOnError"
    metadata = {"name": "task", "labels": labels, "finalizers": ["example.com/keep"]}
    spec = {"restartPolicy": "Never", "containers": [container]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


async def run_and_delete(behaviour, pod, later_behaviour=None):
    """The terminated state of a container whose pod is deleted after a minute."""
    async with Cluster(nodes=1, clock="virtual", behaviours=[Rule(behaviour)]) as cluster:
        await cluster.apply(pod)
        await cluster.advance(seconds=5)
        if later_behaviour:
            cluster.behave(Rule(later_behaviour))
        await cluster.advance(seconds=55)
        await cluster.delete("pod/task")
        await cluster.advance(seconds=60)
        return (await cluster.get("pod/task")).status.containerStatuses[0].state.terminated


async def return_at_once(stage):
    return None


async def call_exit(stage):
    sys.exit(4)


async def use_memory_briefly(stage):
    await stage.sleep(2.2)
    stage.memory_bytes = 2**30
    stage.memory_bytes = 2**20


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "labels", "expected"),
    [
        ({"run_seconds": 3600}, {}, INTERRUPTED),
        ({"run_seconds": 3600, "stop_seconds": 3}, {}, INTERRUPTED),
        ({"run_seconds": inf}, JOB, INTERRUPTED),
        ({"run_seconds": 3600, "stop_exit_code": 0}, JOB, COMPLETED),
        ({"log_lines": ("a server",)}, {}, COMPLETED),
        ({"log_lines": ("hello",), "start_seconds": 2}, JOB, COMPLETED),
        ({"timed_lines": ((30, "done"),)}, JOB, COMPLETED),
        ({"timed_lines": ((90, "done"),)}, JOB, INTERRUPTED),
        ({"exit_code": 3}, {}, (3, "Error")),
        ({"exit_code": 3, "play": return_at_once}, JOB, (3, "Error")),
        ({"play": call_exit}, JOB, (4, "Error")),
        ({"play": use_memory_briefly}, JOB, OOM_KILLED),
        ({"play": return_at_once, "memory_bytes": 2**30}, JOB, OOM_KILLED),
        ({"run_seconds": 0.1, "memory_bytes": 2**30}, JOB, OOM_KILLED),
        ({"run_seconds": 9, "memory_curve": lambda age, now: 2**30 if 2.5 < age < 3.6 else 1}, JOB, OOM_KILLED),
    ],
)
async def test_a_container_ends_as_its_fields_say(fields, labels, expected):
    state = await run_and_delete(Behaviour(**fields), build_pod(labels))
    assert (state.exitCode, state.reason) == expected


@pytest.mark.slow
async def test_the_default_usage_does_not_kill_a_short_run_with_a_small_limit():
    assert (await run_and_delete(Behaviour(run_seconds=0), build_pod(limit="8Mi"))).exitCode == 0


@pytest.mark.slow
async def test_later_rules_change_neither_the_log_nor_the_end_of_a_run():
    behaviour = Behaviour(log_lines=("first",), timed_lines=((20, "last"),), exit_code=2)
    state = await run_and_delete(behaviour, build_pod(), Behaviour(log_lines=("other",), termination_message="other"))
    assert (state.exitCode, state.message) == (2, "first\nlast\n")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "labels", "message"),
    [
        ({}, JOB, "its Job never completes"),
        ({"cpu_millis": 500}, JOB, "its Job never completes"),
        ({"run_seconds": inf}, {}, "succeed when it is stopped"),
        ({"ready": False}, {}, "without a readinessProbe"),
        ({"healthy_seconds": 0}, {}, "without a livenessProbe"),
    ],
)
async def test_a_behaviour_that_does_not_suit_its_pod_warns_once(fields, labels, message):
    with pytest.warns(UserWarning, match=message) as warned:
        await run_and_delete(Behaviour(**fields), build_pod(labels))
    assert sum(warning.category is UserWarning for warning in warned) == 1


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"play": return_at_once, "stop_exit_code": 0}, "stop_exit_code has no effect beside play"),
        ({"pull_error": "gone", "exit_code": 1}, "exit_code has no effect beside pull_error"),
        ({"run_seconds": inf, "exit_code": 1}, "set stop_exit_code"),
        ({"run_seconds": 5, "timed_lines": ((6, "late"),)}, "timed_lines has no effect at 6 s"),
        ({"log_lines": "hello"}, "pass a list"),
        ({"memory_bytes": "1Gi"}, "must be a number"),
        ({"run_seconds": -1}, "not negative"),
        ({"exit_code": 256}, "at most 255"),
    ],
)
def test_contradicting_fields_are_refused(fields, message):
    with pytest.raises(ValueError, match=message):
        Behaviour(**fields)


def test_an_empty_list_contradicts_nothing():
    assert Behaviour(pull_error="gone", log_lines=[]).pull_error == "gone"


@pytest.mark.parametrize("selector", [{"value": "web"}, {"label": "app=web"}])
def test_a_rule_with_a_mistaken_label_is_refused(selector):
    with pytest.raises(ValueError, match="label"):
        Rule(Behaviour(), **selector)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pattern", "image", "warns"),
    [
        ("train:*", "example.com/team/train:1", True),
        ("train", "train:1", True),
        ("train:*", "train", True),
        ("train:1", "train:2", False),
        ("train:*", "retrain:1", False),
    ],
)
async def test_a_pattern_that_misses_only_the_registry_or_tag_warns(pattern, image, warns, recwarn):
    async with Cluster(clock="virtual", behaviours=[Rule(Behaviour(exit_code=1), image=pattern)]) as cluster:
        spec = {"containers": [{"name": "main", "image": image}]}
        await cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "task"}, "spec": spec})
        await cluster.wait("pod/task", "Ready")
    assert any("does not match the image" in str(warning.message) for warning in recwarn) == warns


async def read_log(log, **options):
    return b"".join([text async for text in log.read(LogOptions(**options))])


async def test_a_follower_gets_every_line_while_the_clock_stands_still():
    log = SimulatedLog()
    log.write(1.0, "one\ntwo")
    follower = asyncio.create_task(read_log(log, follow=True, tail_lines=1))
    await asyncio.sleep(0)
    log.write(1.0, "three")
    log.close(0)
    log.write(1.0, "after the exit")
    assert await follower == b"two\nthree\n"


async def test_a_log_drops_its_oldest_lines_beyond_the_size_of_a_real_log():
    log = SimulatedLog()
    for letter in "abc":
        log.write(1.0, letter * (MAX_LOG_BYTES // 3))
    assert await read_log(log, timestamps=True, limit_bytes=32) == b"1970-01-01T00:00:01.000002000Z b"


async def test_an_attached_client_gets_the_later_lines_and_the_exit_code():
    log = SimulatedLog()
    log.write(1.0, "before")
    session = AttachedSession(log)
    log.write(2.0, "problem", stderr=True)
    log.close(3)
    assert [chunk async for chunk in session.output()] == [(2, b"problem\n")]
    assert await session.wait() == 3
