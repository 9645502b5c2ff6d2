"""Pods, each with the behaviours that stand for its programs on a simulated node, and the state in which it ends up."""

from math import inf
from typing import Any, NamedTuple

import yaml

from orchestrator import Behaviour
from tests.e2e.images import IMAGE, USERS

SERVE_SCRIPT = "trap 'exit 0' TERM; while true; do sleep 1; done"
RUNS_FOREVER = Behaviour(run_seconds=inf, stop_exit_code=0)


class Story(NamedTuple):
    """A pod with the behaviours that simulate its programs, and the state that it must reach.

    ``until`` is part of the last state that is compared. ``other`` is the behaviour of the image ``USERS``.
    """

    name: str
    until: str
    spec: dict[str, Any]
    main: Behaviour
    other: Behaviour
    then: str
    """What happens once the pod is ready: "delete", "expire" or nothing."""


def container(name: str, image: str, script: str, more: str) -> dict[str, Any]:
    return {"name": name, "image": image, "command": ["sh", "-c", script], **yaml.safe_load(f"{{{more}}}")}


def story(
    name: str,
    until: str,
    script: str = SERVE_SCRIPT,
    main: Behaviour = RUNS_FOREVER,
    *,
    more: str = "",
    spec: str = "",
    init: tuple[str, Behaviour, str] | None = None,
    second: tuple[str, Behaviour, str] | None = None,
    then: str = "",
) -> Story:
    pod_spec = {"containers": [container("main", IMAGE, script, more)], **yaml.safe_load(f"{{{spec}}}")}
    if init:
        pod_spec["initContainers"] = [container("other", USERS, init[0], init[2])]
    if second:
        pod_spec["containers"].append(container("other", USERS, second[0], second[2]))
    return Story(name, until, pod_spec, main, (init or second or ("", RUNS_FOREVER))[1], then)


def exits_with(code: int, seconds: float = 0, **options: Any) -> tuple[str, Behaviour]:
    return f"sleep {seconds}; exit {code}", Behaviour(run_seconds=seconds, exit_code=code, **options)


def probe(kind: str, command: str, more: str = "") -> str:
    return f"{kind}: {{exec: {{command: ['{command}']}}, periodSeconds: 1, timeoutSeconds: 30, {more}}}"


NEVER, ON_FAILURE = "restartPolicy: Never", "restartPolicy: OnFailure"
SIDECAR = "restartPolicy: Always"
FROM_LOGS = "terminationMessagePolicy: FallbackToLogsOnError"
MOUNT = "volumeMounts: [{name: v, mountPath: /v}]"
READY, FAILED, SUCCEEDED = "Running, ready", "Failed,", "Succeeded,"
LOOPING = "waiting CrashLoopBackOff, restarts 1"
NO_CONFIG = "waiting CreateContainerConfigError"
UNREADY = "main: running, restarts 0, started, unready"
RULE = "restartPolicy: Never, restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [42]}}]"
MEMORY_HOG_SCRIPT = "x=0123456789; while true; do x=$x$x; done"

STORIES = [
    story("runs", READY),
    story("succeeds", SUCCEEDED, *exits_with(0), spec=NEVER),
    story("succeeds-later", SUCCEEDED, *exits_with(0, 3), spec=ON_FAILURE),
    story("fails", FAILED, *exits_with(3), spec=NEVER),
    story("fails-later", FAILED, *exits_with(3, 3), spec=NEVER),
    story("crashes", LOOPING, *exits_with(3)),
    story("crashes-on-failure", LOOPING, *exits_with(3), spec=ON_FAILURE),
    story("ends-and-is-restarted", LOOPING, *exits_with(0)),
    story("restart-rule-applies", LOOPING, *exits_with(42), more=RULE, spec=NEVER),
    story("restart-rule-does-not-apply", FAILED, *exits_with(7), more=RULE, spec=NEVER),
    story(
        "message",
        FAILED,
        "echo -n no disk > /dev/termination-log; exit 2",
        exits_with(2, termination_message="no disk")[1],
        spec=NEVER,
    ),
    story(
        "message-from-the-log",
        FAILED,
        "echo no disk >&2; exit 2",
        exits_with(2, error_lines=("no disk",))[1],
        more=FROM_LOGS,
        spec=NEVER,
    ),
    story(
        "no-message-on-success",
        SUCCEEDED,
        "echo fine",
        exits_with(0, log_lines=("fine",))[1],
        more=FROM_LOGS,
        spec=NEVER,
    ),
    story("no-message-by-default", FAILED, "echo oh; exit 2", exits_with(2, log_lines=("oh",))[1], spec=NEVER),
    story("deadline", "Failed, DeadlineExceeded, unready; main: terminated", then="expire"),
    story("missing-config-map", NO_CONFIG, more="envFrom: [{configMapRef: {name: none}}]"),
    story("missing-secret", NO_CONFIG, more="env: [{name: A, valueFrom: {secretKeyRef: {name: none, key: a}}}]"),
    story("optional-secret", READY, more="envFrom: [{secretRef: {name: none, optional: true}}]"),
    story("missing-volume", "ContainerCreating", more=MOUNT, spec="volumes: [{name: v, configMap: {name: none}}]"),
    story("optional-volume", READY, more=MOUNT, spec="volumes: [{name: v, configMap: {name: none, optional: true}}]"),
    story("root-is-forbidden", NO_CONFIG, more="securityContext: {runAsNonRoot: true, runAsUser: 0}"),
    story("invalid-image", "InvalidImageName", more="image: 'Busy/Box:1'"),
    story(
        "absent-image",
        "ErrImageNeverPull",
        main=Behaviour(pull_error="x"),
        more="image: 'no:1', imagePullPolicy: Never",
    ),
    story("init", READY, init=(*exits_with(0), "")),
    story("init-runs", "other: running", init=(SERVE_SCRIPT, RUNS_FOREVER, "")),
    story("init-fails", FAILED, init=(*exits_with(5), ""), spec=NEVER),
    story("init-crashes", LOOPING, init=(*exits_with(5), "")),
    story("sidecar", READY, init=(SERVE_SCRIPT, RUNS_FOREVER, SIDECAR)),
    story(
        "sidecar-ends-with-main", SUCCEEDED, *exits_with(0, 2), init=(SERVE_SCRIPT, RUNS_FOREVER, SIDECAR), spec=NEVER
    ),
    story("second-fails", FAILED, *exits_with(0), second=(*exits_with(1, 2), ""), spec=NEVER),
    story("ready-by-probe", READY, more=probe("readinessProbe", "true")),
    story("never-ready", UNREADY, main=Behaviour(ready=False), more=probe("readinessProbe", "false")),
    story("ready-later", UNREADY, more=probe("readinessProbe", "true", "initialDelaySeconds: 900")),
    story("unknown-port", UNREADY, more="readinessProbe: {tcpSocket: {port: web}}"),
    story(
        "gate",
        "Running, unready; main: running, restarts 0, started, ready",
        spec="readinessGates: [{conditionType: a.b/c}]",
    ),
    story(
        "not-alive",
        "Succeeded,",
        main=Behaviour(healthy_seconds=0),
        more=probe("livenessProbe", "false", "initialDelaySeconds: 3"),
        spec=NEVER,
    ),
    story(
        "never-started",
        "main: running, restarts 0, not started",
        main=Behaviour(ready=False),
        more=probe("startupProbe", "false", "failureThreshold: 900"),
    ),
    story(
        "deleted",
        "deleting, Failed",
        "trap 'exit 7' TERM; while true; do sleep 1; done",
        Behaviour(stop_exit_code=7),
        then="delete",
    ),
    story(
        "deleted-and-killed",
        "deleting, Failed",
        "while true; do sleep 1; done",
        Behaviour(stop_seconds=900),
        spec="terminationGracePeriodSeconds: 2",
        then="delete",
    ),
    story("deleted-and-ends-well", "deleting, Succeeded", then="delete"),
    story("deleted-and-done", "deleting, Succeeded", spec=NEVER, then="delete"),
    story(
        "out-of-memory",
        FAILED,
        MEMORY_HOG_SCRIPT,
        Behaviour(memory_bytes=1 << 30),
        more="resources: {limits: {memory: 32Mi}}",
        spec=NEVER,
    ),
]
