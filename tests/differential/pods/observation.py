"""What is compared: a pod's status and Events, and what its programs saw, without the values that always differ."""

import re
from collections import Counter
from itertools import groupby

from tests.differential.pods.scenario import MISSING_PROGRAM, Object, Scenario, Step, read_variable

MASKED_FIELDS = {"containerID", "imageID", "hostIP", "podIP", "ip", "startTime", "startedAt", "finishedAt"}
ENGINE_REASONS = {"StartError", "RunContainerError"}
"""The messages of these states are the container engine's."""
EVENT_BURST = 24
"""A kubelet drops the Events of a pod after about this many of one type."""
ADDRESS = re.compile(r"\d+\.\d+\.\d+\.\d+")
UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
CONTAINER_ID = re.compile(r"\w+://[\w.-]+")
PROCESS_ROOT = re.compile(r"/run/podium/[\w.-]+/?")
"""The directory that stands for a container's root directory on the process runtime."""
STATUS_LISTS = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")


def mask_text(text: str) -> str:
    return UID.sub("<uid>", ADDRESS.sub("<ip>", PROCESS_ROOT.sub("/", text))).replace("docker.io/library/", "")


def mask_values(value: object) -> object:
    if isinstance(value, list):
        return [mask_values(item) for item in value]
    if not isinstance(value, dict):
        return mask_text(value) if isinstance(value, str) else value
    masked = MASKED_FIELDS | {"message"} if value.get("reason") in ENGINE_REASONS else MASKED_FIELDS
    return {
        key: "<set>" if key in masked and item else mask_values(item)
        for key, item in value.items()
        if key not in ("lastTransitionTime", "lastProbeTime")
    }


def count_distinct_runs(container: Object) -> int | None:
    """The number of runs after which a container repeats the same immediate exit; None if it waits instead."""
    runs = read_variable(container, "RUNS").split()
    return 1 if container["command"] == [MISSING_PROGRAM] else None if runs[-1] == "wait" else len(runs)


def is_repeating(scenario: Scenario, status: Object) -> bool:
    container = scenario.containers.get(status["name"])
    runs = container and count_distinct_runs(container)
    return bool(runs) and status["restartCount"] >= runs


def summarize_status(scenario: Scenario, pod: Object) -> Object:
    status = mask_values(pod["status"])
    status["conditions"] = {condition.pop("type"): condition for condition in status.get("conditions", ())}
    for field in status.keys() & STATUS_LISTS:
        status[f"order of {field}"] = " ".join(entry["name"] for entry in status[field])
        status[field] = {entry["name"]: summarize_container(scenario, entry) for entry in status[field]}
    return status


def summarize_container(scenario: Scenario, status: Object) -> Object:
    """A crash loop never settles, and a kubelet reports its back-off late. Only the repeated exit is compared."""
    if not is_repeating(scenario, status):
        return status
    is_backing_off = status["state"].get("waiting", {}).get("reason") in ("CrashLoopBackOff", "RunContainerError")
    state = status["lastState"] if is_backing_off else status["state"]
    return status | {"state": state, "lastState": "<repeats>", "restartCount": "<repeats>"}


def summarize_events(scenario: Scenario, steps: list[Step], events: list[Object]) -> Object:
    """Probes and hooks that merely overlap with the start or the end of their container are left out."""
    failing = {step.container for step in steps if step.action == "fail"}
    failing |= {name for name, container in scenario.containers.items() if read_variable(container, "FAILS_STARTUP")}
    reasons, counts = {}, Counter()
    for event in events:
        counts[event["type"]] += event.get("count") or 1
        field = event["involvedObject"].get("fieldPath", "")
        name, message = field.partition("{")[2].rstrip("}"), event.get("message", "")
        if event["reason"] == "Unhealthy" and (name not in failing or re.search("errored|Get |dial ", message)):
            continue
        if event["reason"] == "FailedPreStopHook" and has_hanging_hook(scenario.containers[name]):
            continue
        reasons[f"{event['type']} {event['reason']} {field}".strip()] = True
    return {"events": reasons, "throttled": sorted(kind for kind in counts if counts[kind] >= EVENT_BURST)}


def has_hanging_hook(container: Object) -> bool:
    return "hang" in container.get("lifecycle", {}).get("preStop", {}).get("exec", {}).get("command", ())


def summarize_journal(scenario: Scenario, journal: str) -> Object:
    """The life of each container in order, its distinct requests, and the order of the stop signals."""
    entries = [tuple(line.split(" ", 1)) for line in mask_text(journal).splitlines()]
    summary: Object = {"lives": {}, "requests": {}}
    for name in sorted({name for name, _ in entries}):
        texts = [text for author, text in entries if author == name]
        summary["lives"][name] = ", ".join(text for text in texts if not text.startswith("request "))
        summary["requests"][name] = sorted({text for text in texts if text.startswith("request ")})
    containers = scenario.containers
    # At the end of the grace period all remaining containers get their signal at once.
    if all(read_variable(each, "ON_TERM").isdigit() and not has_hanging_hook(each) for each in containers.values()):
        sidecars = {each["name"] for each in scenario.pod["spec"]["initContainers"] if each.get("restartPolicy")}
        stopped = [name if name in sidecars else "main" for name, text in entries if text == "TERM"]
        summary["stop order"] = " ".join(name for name, _ in groupby(stopped))
    return summary


def drop_probes_of_ended_containers(observation: Object) -> Object:
    """Whether a container lived to see its first probe depends on the speed of the kubelet."""
    requests = {
        name: [text for text in texts if "preStop" in text or f"{name}.control" in observation["processes"]]
        for name, texts in observation.get("requests", {}).items()
    }
    return observation | {"requests": requests}


def summarize_environment(text: str) -> Object:
    variables = dict(line.split("=", 1) for line in mask_text(text).splitlines())
    return variables | dict.fromkeys(variables.keys() & {"PATH"}, "<set>")
