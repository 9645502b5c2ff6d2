"""The line of a log that tells most about a crash, and the advice for a pod that cannot be set up."""

import pytest

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.diagnostics.containers import LONGEST_LINE, explain_not_running, pick_error_line, suggest_setup_remedy
from orchestrator.diagnostics.search import ReadTime, State, run_search


@pytest.mark.parametrize(
    ("log", "line"),
    [
        ("", ""),
        ("starting\nbye\n\n", "bye"),
        ("Traceback (most recent call last):\n  File x\nKeyError: 'DATABASE_URL'\n", "KeyError: 'DATABASE_URL'"),
        ("panic: nil map\n\ngoroutine 1 [running]:\nmain.main()\n\t/app/main.go:10\n", "panic: nil map"),
        ("\x1b[31mERROR\x1b[0m no route\r\n", "ERROR no route"),
        ("\x1b[31mFATAL\x1b[0m no db\x1b]0;title\x07\x1b[2J\n", "FATAL no db"),
        ("\x1b[38:5:9merror\x1b(B\x1b[m in \x1b]8;;file:///app.js\x1b\\app.js\x1b]8;;\x1b\\", "error in app.js"),
        ("\x1b]0;unfinished\nerror 7", "error 7"),
    ],
)
def test_the_last_line_that_speaks_of_trouble_is_quoted(log: str, line: str) -> None:
    assert pick_error_line(log) == line


@pytest.mark.parametrize(
    ("reasons", "image", "is_pulling"),
    [
        (["Pulling"], "big:1", True),
        (["Failed", "Pulling"], "big:1", True),
        (["Pulling", "Pulled"], "big:1", False),
        (["Pulling"], "earlier:1", False),
    ],
)
def test_a_pull_without_an_outcome_is_named_with_its_time(reasons: list[str], image: str, is_pulling: bool) -> None:
    pod = {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"containers": [{"name": "app", "image": "big:1"}]},
        "status": {"containerStatuses": [{"name": "app", "state": {"waiting": {"reason": "ContainerCreating"}}}]},
    }
    event = {"message": f'Pulling image "{image}"', "involvedObject": {"fieldPath": "spec.containers{app}"}}
    events = [
        event | {"reason": reason, "lastTimestamp": rfc3339(1000 - len(reasons) + number)}
        for number, reason in enumerate(reasons, 1)
    ]
    cause = run_search(explain_not_running(pod), lambda query: 1200 if isinstance(query, ReadTime) else events)
    sentence = "pod/web waits while its node pulls the image big:1 of container app, for 3m20s so far"
    assert (cause and cause.sentence) == (sentence if is_pulling else None)


@pytest.mark.parametrize(("age", "state"), [(2, State.IN_PROGRESS), (600, State.FAILING)])
def test_a_claim_that_is_about_to_be_bound_is_not_called_missing(age: int, state: State) -> None:
    waiting = {"name": "app", "state": {"waiting": {"reason": "ContainerCreating"}}}
    pod = {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"containers": [{"name": "app"}]},
        "status": {"startTime": rfc3339(1000), "containerStatuses": [waiting]},
    }
    message = 'persistentvolumeclaim "data" is not bound'
    events = [{"reason": "FailedMount", "message": message, "involvedObject": {}, "lastTimestamp": rfc3339(1001)}]
    cause = run_search(explain_not_running(pod), lambda query: 1000 + age if isinstance(query, ReadTime) else events)
    assert cause.state is state
    assert cause.sentence.startswith(f"pod/web waits for a volume: {message}")
    assert "Create" not in cause.next


def test_a_long_line_is_cut() -> None:
    assert pick_error_line("error " * 1000).endswith("...")
    assert len(pick_error_line("error " * 1000)) == LONGEST_LINE + 3


@pytest.mark.parametrize(
    ("reason", "message", "advice"),
    [
        ("FailedMount", 'configmap "web" not found', "spec.volumes"),
        ("FailedMount", "cannot be mounted with noexec; change the mountOptions of the volume", "PersistentVolume"),
        ("FailedCreatePodSandBox", "the docker runtime does not support hostUsers: false", "another runtime"),
        ("FailedCreatePodSandBox", "listen tcp4 0.0.0.0:80: bind: address already in use", "hostPort"),
        ("FailedCreatePodSandBox", "no available IPv4 addresses on this network", "network of the node"),
    ],
)
def test_only_a_failed_volume_is_blamed_on_volumes(reason: str, message: str, advice: str) -> None:
    assert advice in suggest_setup_remedy(reason, message)


@pytest.mark.parametrize(("runtime", "text"), [("process", "programs of the machine"), ("docker", "Read its log")])
def test_the_advice_for_a_missing_program_depends_on_the_runtime(runtime, text):
    ended = {"exitCode": 127, "message": "psql: not found"}
    status = {"name": "main", "containerID": f"{runtime}://1", "state": {"terminated": ended}}
    pod = {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"containers": [{"name": "main"}]},
        "status": {"phase": "Failed", "containerStatuses": [status]},
    }
    assert text in run_search(explain_not_running(pod), lambda query: []).next


@pytest.mark.parametrize("runtime", ["process", "docker"])
@pytest.mark.parametrize("field", ["command", "args"])
@pytest.mark.parametrize(
    ("message", "is_blamed"),
    [('exec: "sleep 3600": executable file not found in $PATH', True), ("error mounting /data", False)],
)
def test_a_command_line_in_one_item_is_named_as_the_mistake(runtime, field, message, is_blamed):
    ended = {"exitCode": 128, "reason": "StartError", "message": message}
    status = {"name": "main", "containerID": f"{runtime}://1", "state": {"terminated": ended}}
    pod = {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"containers": [{"name": "main", field: ["sleep 3600"]}]},
        "status": {"phase": "Failed", "containerStatuses": [status]},
    }
    advice = run_search(explain_not_running(pod), lambda query: []).next
    assert advice.startswith(f"The first item of {field} must be the program alone") == is_blamed
