"""Why a container of a pod that has a node does not run or is not ready."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import PODS, SECRETS
from orchestrator.why.search import Reason, Search, lacks, log
from orchestrator.why.text import latest_event, listing, place, sentence, title

IMAGE = frozenset(("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "RegistryUnavailable"))
STARTING = frozenset(("ContainerCreating", "PodInitializing"))
KILLED, OUT_OF_MEMORY = 137, "OOMKilled"
SIGNALS = {130: "SIGINT", 134: "SIGABRT", 137: "SIGKILL", 139: "SIGSEGV (it crashed)", 143: "SIGTERM"}
CODES = {126: "its command cannot be executed", 127: "its command was not found"}
BACK_OFF = re.compile(r'^Back-off pulling image( "[^"]*")?(: )?')
"""The prefix that the kubelet puts before the error of an image pull while it waits to retry."""
_TROUBLE = re.compile(r"error|exception|fatal|panic|fail|cannot|can't|denied|refused|not found|no such", re.IGNORECASE)
_ESCAPES = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
LONGEST_LINE = 200
HOOK_FAILED = "FailedPostStartHook"
SETUP_EVENTS = ("FailedMount", "FailedAttachVolume", "FailedCreatePodSandBox", "FailedMapVolume")


def telling(log: str) -> str:
    """The last line of a log that looks like an error, else its last line. Escape sequences are removed."""
    plain = _ESCAPES.sub("", log)
    lines = [line for raw in plain.splitlines() if (line := sentence("".join(filter(str.isprintable, raw))))]
    found = next((line for line in reversed(lines) if _TROUBLE.search(line)), lines[-1] if lines else "")
    return found if len(found) <= LONGEST_LINE else found[:LONGEST_LINE] + "..."


def containers(pod: Object) -> Iterator[tuple[Object, Object]]:
    """Spec and status of each container, init containers first."""
    status = pod.get("status") or {}
    for field, statuses in (("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")):
        known = {one["name"]: one for one in status.get(statuses) or ()}
        for container in pod["spec"].get(field) or ():
            yield container, known.get(container["name"], {})


def why_not_running(pod: Object) -> Search[Reason | None]:
    """Explains the first container that has failed, or that waits for a reason other than a normal start."""
    for container, status in containers(pod):
        waiting = (status.get("state") or {}).get("waiting") or {}
        reason = waiting.get("reason", "")
        if reason in IMAGE:
            return (yield from _image(pod, container, waiting))
        if reason in (
            "CrashLoopBackOff",
            "RunContainerError",
            "CreateContainerError",
            "StartError",
            "PostStartHookError",
        ):
            return (yield from _crash(pod, container, status, waiting))
        if reason and reason not in STARTING:
            return _configuration(pod, container, waiting)
        if container.get("restartPolicy") != "Always" and container in (pod["spec"].get("initContainers") or ()):
            running = (status.get("state") or {}).get("running")
            if running is not None:
                return _runs_first(pod, container, running)
        ended = (status.get("state") or {}).get("terminated") or {}
        if ended.get("exitCode"):
            return (yield from _crash(pod, container, status, {}))
    event = yield from latest_event(pod, *SETUP_EVENTS)
    if event is not None and not any((status.get("state") or {}).get("running") for _, status in containers(pod)):
        message = event.get("message", "")
        return Reason(f"{title(PODS, pod)} cannot start: {sentence(message)}", remedy(event["reason"], message))
    return None


def remedy(reason: str, message: str) -> str:
    """What to do about one of ``SETUP_EVENTS``."""
    if reason != "FailedCreatePodSandBox":
        return "Create what is missing, or correct spec.volumes."
    if "does not support" in message:
        return "Remove the field, or run the pod on a node with another runtime."
    if "address already in use" in message.lower() or "port is already allocated" in message:
        return "Choose another hostPort, or stop what listens there on the node."
    return "Correct the setting that the message names, or check the container runtime and network of the node."


def why_restarted(pod: Object) -> Search[Reason | None]:
    """Why containers of a pod that is ready now ended before."""
    for container, status in containers(pod):
        if status.get("restartCount") and (status.get("lastState") or {}).get("terminated"):
            found = yield from _crash(pod, container, status, {})
            return Reason(f"{title(PODS, pod)} is ready now, but {found.sentence}", found.next)
    return None


def _runs_first(pod: Object, container: Object, running: Object) -> Reason:
    name = container["name"]
    return Reason(
        f"{title(PODS, pod)} waits for its init container {name}, which runs since {running.get('startedAt')}",
        f"Read what it waits for: kubectl logs{place(pod)} {pod['metadata']['name']} -c {name}",
    )


def _image(pod: Object, container: Object, waiting: Object) -> Search[Reason]:
    name, image = title(PODS, pod), container["image"]
    where = f"image {image} of container {container['name']}"
    if waiting["reason"] == "InvalidImageName":
        return Reason(f"{name}: the {where} is not a valid name", "Correct the image of the workload.")
    if waiting["reason"] == "ErrImageNeverPull":
        return Reason(
            f"{name}: the {where} is not on the node, and imagePullPolicy is Never",
            "Load the image on the node, or set imagePullPolicy: IfNotPresent.",
        )
    detail = BACK_OFF.sub("", sentence(waiting.get("message", "")))
    detail = f": {detail}" if detail else ""
    for secret in pod["spec"].get("imagePullSecrets") or ():
        if (yield from lacks(SECRETS, secret["name"], pod["metadata"]["namespace"])):
            return Reason(
                f"{name}: the {where} cannot be pulled{detail}; secret/{secret['name']} (spec.imagePullSecrets) "
                "does not exist",
                f"kubectl create secret docker-registry{place(pod)} {secret['name']}",
            )
    return Reason(
        f"{name}: the {where} cannot be pulled{detail}",
        "Correct the name or tag, or set imagePullSecrets if the registry wants a password.",
    )


def _configuration(pod: Object, container: Object, waiting: Object) -> Reason:
    detail = sentence(waiting.get("message") or waiting["reason"])
    return Reason(
        f"{title(PODS, pod)}: container {container['name']} cannot be created: {detail}",
        f"Create what is missing in namespace {pod['metadata']['namespace']}, or correct env and envFrom."
        if "not found" in detail or "find key" in detail
        else "Correct the container's settings.",
    )


def _crash(pod: Object, container: Object, status: Object, waiting: Object) -> Search[Reason]:
    state, last = status.get("state") or {}, status.get("lastState") or {}
    ended = state.get("terminated") or last.get("terminated") or {}
    code, count = ended.get("exitCode"), status.get("restartCount", 0)
    name = f"container {container['name']} of {title(PODS, pod)}"
    logs = f"kubectl logs{place(pod)} {pod['metadata']['name']} -c {container['name']}{' --previous' if count else ''}"
    times = f", {count} restart{'s' if count != 1 else ''} so far" if count else ""
    if ended.get("reason") == OUT_OF_MEMORY:
        limit = ((container.get("resources") or {}).get("limits") or {}).get("memory")
        bound = f"its memory limit of {limit} (resources.limits.memory)" if limit else "the memory of the node"
        return Reason(
            f"{name} was killed because it used more than {bound}{times}", "Raise the limit, or use less memory."
        )
    if (container.get("lifecycle") or {}).get("postStart") and (hook := (yield from latest_event(pod, HOOK_FAILED))):
        return Reason(
            f"{name} is ended because lifecycle.postStart fails: {sentence(hook.get('message', ''))}{times}",
            "Correct the hook, or remove it.",
        )
    if code is None:
        return Reason(
            f"{name} cannot be started: {sentence(waiting.get('message') or waiting.get('reason', ''))}",
            "Correct command and args, or use an image that has the program.",
        )
    if code in (KILLED, 143, 0) or ended.get("reason") == "Completed":
        probe = yield from latest_event(pod, "Unhealthy")
        if probe is not None and str(probe.get("message", "")).startswith(("Liveness", "Startup")):
            return Reason(
                f"{name} is restarted because its probe fails: {sentence(probe['message'])}{times}",
                "Correct the probe, give it more time (initialDelaySeconds, failureThreshold), or mend the program.",
            )
    if code == 0:
        policy = pod["spec"].get("restartPolicy", "Always")
        return Reason(
            f"{name} ends by itself with exit code 0, and restartPolicy {policy} starts it again{times}",
            "Let the program run in the foreground, or use a Job.",
        )
    meaning = CODES.get(code) or (f"killed by {SIGNALS[code]}" if code in SIGNALS else "")
    said = sentence(ended.get("message") or "")
    if not said:
        running = bool(state.get("running") or state.get("waiting"))
        said = telling((yield from log(pod, container["name"], previous=running and count > 0)))
    details = "".join(f": {text}" for text in (meaning, said) if text)
    never_ran = ended.get("reason") == "StartError"
    remedy = "Correct its command, image or mounts." if never_ran else f"Read its log: {logs}"
    return Reason(f"{name} ended with exit code {code}{details}{times}", remedy)


def why_not_ready(pod: Object) -> Search[Reason | None]:
    """Explains a pod whose containers run but which is not ready, and so gets no traffic."""
    name = title(PODS, pod)
    lingering = _lingering(pod)
    if lingering is not None:
        return lingering
    waiting = [container["name"] for container, status in containers(pod) if status and not status.get("ready", True)]
    gates = {gate["conditionType"] for gate in pod["spec"].get("readinessGates") or ()}
    true = {one["type"] for one in (pod.get("status") or {}).get("conditions") or () if one["status"] == "True"}
    if gates - true and not waiting:
        missing = ", ".join(sorted(gates - true))
        return Reason(
            f"{name} is not ready: its readiness gate {missing} is not True", "Its controller sets the condition."
        )
    event = yield from latest_event(pod, "Unhealthy")
    if event is not None:
        return Reason(
            f"{name} is not ready: {sentence(event.get('message', ''))}",
            "Check the path and port of the probe, and the log of the container.",
        )
    return _unprobed(pod, next(one for one, _ in containers(pod) if one["name"] == waiting[0])) if waiting else None


def _unprobed(pod: Object, container: Object) -> Reason:
    """Explains a container whose readiness probe has no result yet."""
    name, probe = container["name"], container.get("readinessProbe") or {}
    said = f"{title(PODS, pod)} is not ready: container {name}"
    delay = probe.get("initialDelaySeconds")
    begins = f", which begins {delay} s after its start (initialDelaySeconds)" if delay else ""
    return Reason(
        f"{said} has not passed its readiness probe yet{begins}",
        f"Wait, or read its log: kubectl logs{place(pod)} {pod['metadata']['name']} -c {name}",
    )


def _lingering(pod: Object) -> Reason | None:
    """Explains a pod that does not complete because some of its containers have ended while others still run."""
    statuses = (pod.get("status") or {}).get("containerStatuses") or ()
    done = [one["name"] for one in statuses if "terminated" in (one.get("state") or {})]
    running = [one["name"] for one in statuses if "running" in (one.get("state") or {})]
    if not done or not running or pod["spec"].get("restartPolicy") == "Always":
        return None
    return Reason(
        f"{title(PODS, pod)} does not complete: container {listing(done)} has ended, but {listing(running)} still runs",
        "Wait. If that is a sidecar, move it to initContainers with restartPolicy: Always, so that it ends by itself.",
    )
