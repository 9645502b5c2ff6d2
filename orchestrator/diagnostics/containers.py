"""Why a container of a pod that has a node does not run or is not ready."""

import re
from collections.abc import Iterator

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import format_short_duration, parse_time
from orchestrator.client.kinds import PODS, SECRETS
from orchestrator.diagnostics.mounts import explain_wrong_mount
from orchestrator.diagnostics.node import (
    BEHAVIOUR_REMEDY,
    PULL_REMEDY,
    choose_remedy,
)
from orchestrator.diagnostics.remedies.pull_errors import suggest_pull_remedy
from orchestrator.diagnostics.search import RootCause, Search, State, is_missing, read_log, read_time
from orchestrator.diagnostics.sources import explain_missing_source, iter_environment_sources, iter_volume_sources
from orchestrator.diagnostics.text import (
    STARTING_SECONDS,
    event_timestamp,
    find_condition,
    find_latest_event,
    format_namespace_flag,
    judge_wait,
    object_title,
    quote_event,
    to_clause,
)

STOP_EXIT_CODES = (0, 137, 143, 255)
"""The exit codes after a graceful stop, SIGKILL, SIGTERM and a reboot."""
IMAGE_REASONS = frozenset(
    ("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "RegistryUnavailable")
)
STARTING_REASONS = frozenset(("ContainerCreating", "PodInitializing"))
KILLED, OUT_OF_MEMORY = 137, "OOMKilled"
SIGNALS = {130: "SIGINT", 134: "SIGABRT", 137: "SIGKILL", 139: "SIGSEGV (it crashed)", 143: "SIGTERM"}
EXIT_CODE_MEANINGS = {126: "its command cannot be executed", 127: "its command was not found"}
BACK_OFF = re.compile(r'^Back-off pulling image( "[^"]*")?(: )?(ErrImagePull: )?')
"""The prefix that the kubelet puts before the error of an image pull while it waits to retry."""
_ERROR_PATTERN = re.compile(
    r"error|exception|fatal|panic|fail|cannot|can't|denied|refused|not found|no such", re.IGNORECASE
)
_ESCAPES = re.compile(r"\x1b(\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b\n]*|[ -/]*[0-~])")
"""Control sequences such as colours, operating system commands such as titles and links, and short escapes."""
LONGEST_LINE = 200
HOOK_FAILED = "FailedPostStartHook"
SETTLING_SECONDS, STABLE_SECONDS = 30.0, 600.0
"""The least and the most time that a container must run before its last failure no longer counts."""
PROCESS_REMEDY = (
    "The process runtime runs the programs of the machine, not those of the image. Correct the command, or install "
    "the program. Or see how this machine can run real containers: podium doctor"
)
MOUNT_PATH_REMEDY = (
    "Choose another mountPath, permit user namespaces or use a container engine. If the program looks for its volumes "
    "below $PODIUM_ROOT, give the pod the annotation podium.dev/uses-podium-root=true."
)
PULL_SECONDS = 300.0
"""How long the pull of an image may take before it counts as a problem."""
PULL_OUTCOMES = ("Pulled", "Failed", "UsingLocalImage")
CLAIM_EVENT = "FailedPrepareDynamicResources"
SETUP_EVENTS = ("FailedMount", "FailedAttachVolume", "FailedCreatePodSandBox", "FailedMapVolume", CLAIM_EVENT)


def pick_error_line(log: str) -> str:
    """The last line of a log that looks like an error, else its last line. Escape sequences are removed."""
    plain = _ESCAPES.sub("", log)
    lines = [line for raw in plain.splitlines() if (line := to_clause("".join(filter(str.isprintable, raw))))]
    chosen = next((line for line in reversed(lines) if _ERROR_PATTERN.search(line)), lines[-1] if lines else "")
    return chosen if len(chosen) <= LONGEST_LINE else chosen[:LONGEST_LINE] + "..."


def iter_containers(pod: Object) -> Iterator[tuple[Object, Object]]:
    """Spec and status of each container, init containers first."""
    status = pod.get("status") or {}
    for field, statuses in (("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")):
        status_by_name = {container_status["name"]: container_status for container_status in status.get(statuses) or ()}
        for container in pod["spec"].get(field) or ():
            yield container, status_by_name.get(container["name"], {})


def get_runtime_name(pod: Object) -> str:
    """The runtime that has created the pod's containers, such as ``process``; "" before the first container."""
    identifiers = (status.get("containerID") for _, status in iter_containers(pod))
    return str(next(filter(None, identifiers), "")).partition("://")[0]


def explain_last_failure(pod: Object) -> Search[RootCause | None]:
    """Why a container does not run, or else how its previous run failed, however long ago that was."""
    if cause := (yield from explain_not_running(pod)):
        return cause
    for container, status in iter_containers(pod):
        if ((status.get("lastState") or {}).get("terminated") or {}).get("exitCode"):
            return (yield from _explain_crash(pod, container, status, {}))
    return None


def explain_not_running(pod: Object) -> Search[RootCause | None]:
    """Explains the first container that has failed, or that waits for a reason other than a normal start."""
    if (yield from _has_failed_to_replace_sandbox(pod)):
        return (yield from _explain_failed_setup(pod))
    for container, status in iter_containers(pod):
        waiting = (status.get("state") or {}).get("waiting") or {}
        reason = waiting.get("reason", "")
        if reason in IMAGE_REASONS:
            return (yield from _explain_image_failure(pod, container, waiting))
        if pull := (yield from _explain_running_pull(pod, container, status)):
            return pull
        if reason in (
            "CrashLoopBackOff",
            "RunContainerError",
            "CreateContainerError",
            "StartError",
            "PostStartHookError",
        ):
            return (yield from _explain_crash(pod, container, status, waiting))
        if reason and reason not in STARTING_REASONS:
            return (yield from _explain_config_error(pod, container, waiting))
        if container.get("restartPolicy") != "Always" and container in (pod["spec"].get("initContainers") or ()):
            running = (status.get("state") or {}).get("running")
            if running is not None:
                state = yield from judge_wait(running.get("startedAt"))
                return _explain_running_init_container(pod, container, running).with_state(state)
        ended = (status.get("state") or {}).get("terminated") or {}
        if ended.get("exitCode"):
            return (yield from _explain_crash(pod, container, status, {}))
    has_started = any("waiting" not in (status.get("state") or {"waiting": {}}) for _, status in iter_containers(pod))
    return None if has_started else (yield from _explain_failed_setup(pod))


def _has_failed_to_replace_sandbox(pod: Object) -> Search[bool]:
    """Whether containers have ended with their sandbox, as in a reboot, and cannot start without a new sandbox."""
    sandbox = find_condition(pod, "PodReadyToStartContainers") or {}
    if sandbox.get("status") != "False" or pod["status"].get("phase") in ("Succeeded", "Failed"):
        return False
    states = (status.get(field) or {} for _, status in iter_containers(pod) for field in ("state", "lastState"))
    ended_at = max(((state.get("terminated") or {}).get("finishedAt") or "" for state in states), default="")
    return bool(ended_at and (yield from find_latest_event(pod, "FailedCreatePodSandBox", since=ended_at)))


def _explain_running_pull(pod: Object, container: Object, status: Object) -> Search[RootCause | None]:
    """Explains a container whose image is being pulled: the Event ``Pulling`` has no outcome yet."""
    state, name, image = status.get("state") or {}, container["name"], container.get("image", "")
    if not state or "running" in state or pod["status"].get("phase") == "Failed":
        return None
    last_run = state.get("terminated") or (status.get("lastState") or {}).get("terminated") or {}
    start = yield from find_latest_event(
        pod, "Pulling", since=last_run.get("finishedAt") or "", container=name, prefixes=(f'Pulling image "{image}"',)
    )
    if start is None or (
        yield from find_latest_event(pod, *PULL_OUTCOMES, since=event_timestamp(start), container=name)
    ):
        return None
    duration = format_short_duration(max((yield from read_time()) - parse_time(event_timestamp(start)), 0))
    remedy = "Wait. If that is too long for the size of the image, check the connection of the node to the registry."
    return RootCause(
        f"{object_title(PODS, pod)} waits while its node pulls the image {image} of container {name}, "
        f"for {duration} so far",
        (yield from choose_remedy(pod, remedy, f"Wait. {PULL_REMEDY}")),
        state=(yield from judge_wait(event_timestamp(start), PULL_SECONDS)),
    )


def _explain_failed_setup(pod: Object) -> Search[RootCause | None]:
    prefix = f"{object_title(PODS, pod)} cannot start"
    if missing := (yield from explain_missing_source(iter_volume_sources(pod), pod["metadata"]["namespace"])):
        return RootCause(f"{prefix}: {missing.clause}", missing.remedy, culprit=missing.awaited)
    last_runs = ((status.get("lastState") or {}).get("terminated") or {} for _, status in iter_containers(pod))
    last_start = max((run.get("startedAt") or "" for run in last_runs), default="")
    event = yield from find_latest_event(pod, *SETUP_EVENTS, since=last_start)  # A start has overcome earlier failures.
    if event is None:
        return None
    if event.get("message", "").endswith(" is not bound"):
        # The scheduler places a pod once its volume exists, which can be before the node sees the claim as bound.
        state = yield from judge_wait(pod["status"].get("startTime"))
        remedy = "Run podium why for the claim." if state is State.FAILING else ""
        return RootCause(f"{object_title(PODS, pod)} waits for a volume: {quote_event(event)}", remedy, state=state)
    sentence = f"{object_title(PODS, pod)} has not started, and its node tries again after: {quote_event(event)}"
    return RootCause(sentence, suggest_setup_remedy(event["reason"], event.get("message", "")))


def suggest_setup_remedy(reason: str, message: str) -> str:
    """What to do about one of ``SETUP_EVENTS``."""
    if "subordinate IDs" in message:
        return "Choose a runAsUser and an fsGroup below 65536, or widen your ranges in /etc/subuid and /etc/subgid."
    if reason == CLAIM_EVENT:
        return "Check the pod's ResourceClaims, and the pod of their DRA driver on the node."
    if "podium backup restore" in message:
        return "Wait: the pod starts a few seconds after the restore has ended."
    if "with encryptionKeys" in message:
        return "Do as that message says; the node then tries again by itself."
    if "mountOptions" in message:
        return "Remove that option from the PersistentVolume."
    if reason != "FailedCreatePodSandBox":
        return "Create what is missing, or correct spec.volumes."
    if "strictConfinement" in message:
        return (
            "Permit user namespaces or use a container engine. To run pods that can read and write your files, put "
            "`kubelet: {strictConfinement: false}` into the configuration file, and restart the cluster."
        )
    if "does not support" in message:
        return "Remove the field, or run the pod on a node with another runtime."
    if "address already in use" in message.lower() or "port is already allocated" in message:
        return "Choose another hostPort, or stop what listens there on the node."
    return "Correct the setting that the message names, or check the container runtime and network of the node."


def has_recovered(uptime_seconds: float, failed_run_seconds: float) -> bool:
    """Whether a run has lasted so much longer than the failed run before it that the failure is over."""
    return uptime_seconds > min(2 * failed_run_seconds + SETTLING_SECONDS, STABLE_SECONDS)


def explain_restarts(pod: Object, min_restarts: int = 1) -> Search[RootCause | None]:
    """Why a container of a ready pod ended before, unless the container has recovered."""
    for container, status in iter_containers(pod):
        ended, running = (status.get("lastState") or {}).get("terminated"), (status.get("state") or {}).get("running")
        if status.get("restartCount", 0) < min_restarts or not ended or not running:
            continue
        now = yield from read_time()
        started, last_started, last_ended = (
            parse_time(text) if text else now
            for text in (running.get("startedAt"), ended.get("startedAt"), ended.get("finishedAt"))
        )
        if not has_recovered(now - started, last_ended - last_started) and not _has_ended_with_sandbox(pod, ended):
            reason = yield from _explain_crash(pod, container, status, {})
            return RootCause(f"{object_title(PODS, pod)} is ready now, but {reason.sentence}", reason.next)
    return None


def _has_ended_with_sandbox(pod: Object, ended: Object) -> bool:
    """Whether a container was stopped together with its pod's previous sandbox, as by ``podium down`` or a reboot."""
    was_stopped = ended.get("exitCode") in STOP_EXIT_CODES and ended.get("reason") != "OOMKilled"
    times = {entry["type"]: entry.get("lastTransitionTime") for entry in pod["status"].get("conditions") or ()}
    sandbox_at = times.get("PodReadyToStartContainers") or ""
    return was_stopped and sandbox_at > (ended.get("startedAt") or "") and sandbox_at >= (ended.get("finishedAt") or "")


def _explain_running_init_container(pod: Object, container: Object, running: Object) -> RootCause:
    name = container["name"]
    return RootCause(
        f"{object_title(PODS, pod)} waits for its init container {name}, which runs since {running.get('startedAt')}",
        f"Read what it waits for: kubectl logs{format_namespace_flag(pod)} {pod['metadata']['name']} -c {name}",
    )


def _explain_image_failure(pod: Object, container: Object, waiting: Object) -> Search[RootCause]:
    name, image = object_title(PODS, pod), container["image"]
    where = f"image {image} of container {container['name']}"
    if waiting["reason"] == "InvalidImageName":
        return RootCause(f"{name}: the {where} is not a valid name", "Correct the image of the workload.")
    if waiting["reason"] == "ErrImageNeverPull":
        return RootCause(
            f"{name}: the {where} is not on the node, and imagePullPolicy is Never",
            f"Set imagePullPolicy: IfNotPresent, or load the image: podium image load {image}",
        )
    detail = BACK_OFF.sub("", to_clause(waiting.get("message", "")))
    if "the process runtime has no program" in detail:
        _, has_steps, steps = detail.rpartition("; for real containers, ")
        return RootCause(
            f"{name}: the {where} cannot run, because the node has the process runtime, which runs no ordinary images",
            "Use the built-in image podium/web or podium/sh, or map the image to a program in the setting images. "
            f"For real containers, {steps if has_steps else 'choose the docker runtime'}.",
        )
    detail = f": {detail}" if detail else ""
    remedy = suggest_pull_remedy(detail)
    may_need_password = "password" in remedy or "name or tag" in remedy
    for secret in (pod["spec"].get("imagePullSecrets") or ()) if may_need_password else ():
        if (yield from is_missing(SECRETS, secret["name"], pod["metadata"]["namespace"])):
            return RootCause(
                f"{name}: the {where} cannot be pulled{detail}; secret/{secret['name']} (spec.imagePullSecrets) "
                "does not exist",
                f"kubectl create secret docker-registry{format_namespace_flag(pod)} {secret['name']} "
                "--docker-server=HOST --docker-username=USER --docker-password=PASSWORD",
                culprit=f"secret/{secret['name']}",
            )
    remedy = yield from choose_remedy(pod, remedy, f"Correct the name or tag. {PULL_REMEDY}")
    return RootCause(f"{name}: the {where} cannot be pulled{detail}", remedy)


def _explain_config_error(pod: Object, container: Object, waiting: Object) -> Search[RootCause]:
    prefix = f"{object_title(PODS, pod)}: container {container['name']}"
    if missing := (
        yield from explain_missing_source(iter_environment_sources(container), pod["metadata"]["namespace"])
    ):
        return RootCause(f"{prefix} cannot be created: {missing.clause}", missing.remedy, culprit=missing.awaited)
    detail = to_clause(waiting.get("message") or waiting["reason"])
    if "$PODIUM_ROOT" in detail:
        return RootCause(f"{prefix} cannot be created: {detail}", MOUNT_PATH_REMEDY)
    if "not found" in detail or "find key" in detail:
        sentence = f"{prefix} waits for the next attempt of its node; the last attempt failed with: {detail}"
        return RootCause(sentence, "If that object exists now, wait. Otherwise create it.")
    if "root" in detail.lower():
        remedy = "Correct securityContext: set runAsUser to a number other than 0, or remove runAsNonRoot."
        return RootCause(f"{prefix} cannot be created: {detail} (securityContext.runAsNonRoot)", remedy)
    return RootCause(f"{prefix} cannot be created: {detail}", "Correct the container's settings.")


def _explain_crash(pod: Object, container: Object, status: Object, waiting: Object) -> Search[RootCause]:
    state, last = status.get("state") or {}, status.get("lastState") or {}
    ended = state.get("terminated") or last.get("terminated") or {}
    code, count = ended.get("exitCode"), status.get("restartCount", 0)
    name = f"container {container['name']} of {object_title(PODS, pod)}"
    logs = (
        f"kubectl logs{format_namespace_flag(pod)} {pod['metadata']['name']} -c "
        f"{container['name']}{' --previous' if count else ''}"
    )
    times = f", {count} restart{'s' if count != 1 else ''} so far" if count else ""
    run_start = ended.get("startedAt") or ""
    if ended.get("reason") == OUT_OF_MEMORY:
        limit = ((container.get("resources") or {}).get("limits") or {}).get("memory")
        bound = f"its memory limit of {limit} (resources.limits.memory)" if limit else "the memory of the node"
        return RootCause(
            f"{name} was killed because it used more than {bound}{times}", "Raise the limit, or use less memory."
        )
    if (container.get("lifecycle") or {}).get("postStart") and (
        hook := (yield from find_latest_event(pod, HOOK_FAILED, since=run_start, container=container["name"]))
    ):
        return RootCause(
            f"{name} is ended because lifecycle.postStart fails: {to_clause(hook.get('message', ''))}{times}",
            "Correct the hook, or remove it.",
        )
    if code is None:
        message = to_clause(waiting.get("message") or waiting.get("reason", ""))
        if mount := (yield from explain_wrong_mount(pod, container, message, cannot_exec=True)):
            return RootCause(f"{name} cannot be started: {mount.sentence}", mount.next)
        return RootCause(
            f"{name} cannot be started: {message}",
            _suggest_program_remedy(pod, container, message)
            or "Correct command and args, or use an image that has the program.",
        )
    may_be_killed = code in (KILLED, 143, 0) or ended.get("reason") == "Completed"
    if may_be_killed and (killed := (yield from _explain_killed_run(pod, container, run_start, code, times))):
        return killed
    if code == 0:
        policy = pod["spec"].get("restartPolicy", "Always")
        remedy = "Let the program run in the foreground, or use a Job."
        return RootCause(
            f"{name} ends by itself with exit code 0, and restartPolicy {policy} starts it again{times}",
            (yield from choose_remedy(pod, remedy, f"Use a Job. {BEHAVIOUR_REMEDY}")),
        )
    meaning = EXIT_CODE_MEANINGS.get(code) or (f"killed by {SIGNALS[code]}" if code in SIGNALS else "")
    last_message = to_clause(ended.get("message") or "")
    if not last_message:
        running = bool(state.get("running") or state.get("waiting"))
        last_message = pick_error_line((yield from read_log(pod, container["name"], previous=running and count > 0)))
    details = "".join(f": {text}" for text in (meaning, last_message) if text)
    never_ran = ended.get("reason") == "StartError"
    if mount := (yield from explain_wrong_mount(pod, container, last_message, cannot_exec=never_ran or code == 126)):
        symptom = "cannot be started:" if never_ran else f"ended with exit code {code}{details};"
        return RootCause(f"{name} {symptom} {mount.sentence}{times}", mount.next)
    remedy = "Correct its command, image or mounts." if never_ran else f"Read its log: {logs}"
    if code in EXIT_CODE_MEANINGS or never_ran:
        remedy = _suggest_program_remedy(pod, container, last_message) or remedy
    return RootCause(f"{name} ended with exit code {code}{details}{times}", remedy)


def _suggest_program_remedy(pod: Object, container: Object, message: str) -> str:
    """Advice for a program that has not started with the error ``message``; "" if there is no specific advice."""
    field = "command" if container.get("command") else "args"
    program = (container.get(field) or [""])[0]
    if " " in program and f'"{program}"' in message:
        return f"The first item of {field} must be the program alone. Give each argument an item of its own."
    return PROCESS_REMEDY if get_runtime_name(pod) == "process" else ""


def _explain_killed_run(pod: Object, container: Object, start: str, code: int, times: str) -> Search[RootCause | None]:
    """Explain a run that a failed probe or hook may have ended. Nodes drop repeated events, so the last may be old."""
    prefixes = ("Liveness", "Startup", "PostStart")
    has_checks = any(container.get(field) for field in ("livenessProbe", "startupProbe", "lifecycle"))
    event = yield from find_latest_event(
        pod, "Unhealthy", HOOK_FAILED, container=container["name"], prefixes=prefixes, optional=not has_checks
    )
    if event is None:
        return None
    name = f"container {container['name']} of {object_title(PODS, pod)}"
    field = "lifecycle.postStart" if event["reason"] == HOOK_FAILED else _name_probe(event)
    remedy = yield from choose_remedy(
        pod, f"Correct {field}, give it more time, or mend the program.", f"Correct {field}. {BEHAVIOUR_REMEDY}"
    )
    if event_timestamp(event) >= start:
        message = to_clause(event["message"])
        return RootCause(f"{name} is restarted because its probe fails: {message} ({field}){times}", remedy)
    sentence = f"{name} ended with exit code {code}{times}, and its {field} has failed: {quote_event(event)}"
    return RootCause(sentence, remedy)


def _name_probe(event: Object) -> str:
    """The field of the probe whose failure the event reports, such as ``livenessProbe``."""
    return f"{event['message'].split()[0].lower()}Probe"


def explain_not_ready(pod: Object) -> Search[RootCause | None]:
    """Explains a pod whose containers run but which is not ready, and so gets no traffic."""
    name = object_title(PODS, pod)
    lingering = _explain_lingering_containers(pod)
    if lingering is not None:
        return lingering
    waiting = [
        (container, status)
        for container, status in iter_containers(pod)
        if "running" in (status.get("state") or {}) and not status.get("ready", True)
    ]
    gates = {gate["conditionType"] for gate in pod["spec"].get("readinessGates") or ()}
    true_conditions = {
        pod_condition["type"]
        for pod_condition in (pod.get("status") or {}).get("conditions") or ()
        if pod_condition["status"] == "True"
    }
    if gates - true_conditions and not waiting:
        missing = ", ".join(sorted(gates - true_conditions))
        return RootCause(
            f"{name} is not ready: its readiness gate {missing} is not True (spec.readinessGates)",
            "Its controller sets the condition.",
        )
    return (yield from _explain_pending_probe(pod, *waiting[0])) if waiting else None


def _explain_pending_probe(pod: Object, container: Object, status: Object) -> Search[RootCause | None]:
    """Explain a running container that is not ready, by the probe that it has yet to pass."""
    name, title = container["name"], object_title(PODS, pod)
    probe_type = "startup" if container.get("startupProbe") and not status.get("started") else "readiness"
    field, since = f"{probe_type}Probe", status["state"]["running"].get("startedAt", "")
    event = yield from find_latest_event(pod, "Unhealthy", since=since, container=name, prefixes=(probe_type.title(),))
    probe = container.get(field) or {}
    delay = probe.get("initialDelaySeconds", 0)
    allowed_seconds = delay + min(probe.get("periodSeconds", 10) * probe.get("failureThreshold", 3), STARTING_SECONDS)
    if probe_type == "startup":
        allowed_seconds = delay + probe.get("periodSeconds", 10) * probe.get("failureThreshold", 3)
    state = State.FAILING if status.get("restartCount") and event else (yield from judge_wait(since, allowed_seconds))
    if event is not None:
        check = "Check the path and port of the probe" if "exec" not in probe else "Check the command of the probe"
        if state is State.IN_PROGRESS:
            message = f"{to_clause(event['message'])} ({field} of container {name})"
            return RootCause(f"{title} is starting, and is not ready yet: {message}", "Wait.", state=state)
        return RootCause(
            f"{title} is not ready: {to_clause(event['message'])} ({field} of container {name})",
            (yield from choose_remedy(pod, f"{check}, and the log of the container.", f"{check}. {BEHAVIOUR_REMEDY}")),
        )
    if not probe:
        return None
    symptom = "starting" if state is State.IN_PROGRESS else "not ready"
    begins = f", which begins {delay} s after its start (initialDelaySeconds)" if delay else ""
    return RootCause(
        f"{title} is {symptom}: container {name} has not passed its {field}{begins}",
        f"Wait, or read its log: kubectl logs{format_namespace_flag(pod)} {pod['metadata']['name']} -c {name}",
        state=state,
    )


def _explain_lingering_containers(pod: Object) -> RootCause | None:
    """Explains a pod that does not complete because some of its containers have ended while others still run."""
    statuses = (pod.get("status") or {}).get("containerStatuses") or ()
    done = [status["name"] for status in statuses if "terminated" in (status.get("state") or {})]
    running = [status["name"] for status in statuses if "running" in (status.get("state") or {})]
    if not done or not running or pod["spec"].get("restartPolicy") == "Always":
        return None
    return RootCause(
        f"{object_title(PODS, pod)} does not complete: container {format_names(done)} has ended, "
        f"but {format_names(running)} still runs",
        "Wait. If that is a sidecar, move it to initContainers with restartPolicy: Always, so that it ends by itself.",
    )
