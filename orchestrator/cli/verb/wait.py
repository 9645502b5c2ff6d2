"""``podium wait``: wait until a condition holds; at the timeout, print the object's state that explains why not."""

from __future__ import annotations

import argparse
import time
from collections.abc import Callable
from typing import Any

from orchestrator.apimachinery import jsonpath
from orchestrator.cli.errors import CommandError, print_error
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.durations import parse_duration_argument
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.remote.watching import find_first_result, watch_object
from orchestrator.cli.show.progress import show_progress
from orchestrator.daemon.progress import format_duration

Object = dict[str, Any]
WaitCondition = Callable[[Object | None], bool | None]
"""A condition on an object: True if it holds, None if not yet."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="+", help="deploy/web · pods -l app=web · pod web-1")
    parser.add_argument(
        "--for",
        dest="goal",
        required=True,
        metavar="GOAL",
        help="condition=Available[=True] · delete · create · jsonpath={.status.phase}=Running",
    )
    parser.add_argument(
        "--timeout", type=parse_duration_argument, default=30.0, metavar="DURATION", help="30s, 5m (default 30s)"
    )
    parser.add_argument("-l", "--selector", default="", metavar="LABELS")
    parser.add_argument("--all", action="store_true", help="every object of the type in the namespace")
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    is_met, goal_name = parse_goal(options.goal)
    code = 0
    deadline = time.monotonic() + options.timeout
    with CommandSession.from_options(options) as session:
        targets = words.select_objects(session, options.what, options.selector, options.all)
        if not targets and goal_name != "delete":
            raise CommandError(f"nothing matches {' '.join(options.what)}")
        for resource, namespace, name in targets:
            title = resource.format_name(name)
            last: list[Object | None] = [None]

            def check_state(obj: Object | None, last: list[Object | None] = last) -> bool | None:
                last[0] = obj
                if obj is None and goal_name not in ("delete", "create"):
                    raise CommandError(f"{title} does not exist; --for=create waits for its creation")  # noqa: B023
                return is_met(obj)

            with show_progress(f"waiting for {goal_name} of {title}"):
                states = watch_object(session, resource, namespace, name, max(0.0, deadline - time.monotonic()))
                done = find_first_result(states, check_state)
            if done:
                print(f"{title} {format_success(goal_name)}", flush=True)
            else:
                code = print_error(
                    f"waited {format_duration(options.timeout)} for {goal_name} of {title}: "
                    f"{explain_timeout(last[0], goal_name)}"
                )
    return code


def parse_goal(text: str) -> tuple[WaitCondition, str]:
    """Parse ``--for``: the condition, and its name for messages. Raises ``CommandError``."""
    head, _, rest = text.partition("=")
    if text == "delete":
        return lambda obj: True if obj is None else None, "delete"
    if text == "create":
        return lambda obj: None if obj is None else True, "create"
    if head == "condition" and rest:
        name, _, value = rest.partition("=")
        return lambda obj: has_condition_value(obj, name, value or "True"), f"condition {name}" + (
            f"={value}" if value else ""
        )
    if head == "jsonpath" and rest:
        path, expected = split_jsonpath_goal(rest)
        return lambda obj: has_path_value(obj, path, expected), path + ("" if expected is None else f"={expected}")
    raise CommandError(f"--for: expected condition=NAME, delete, create or jsonpath=PATH=VALUE, found {text!r}", code=2)


def split_jsonpath_goal(text: str) -> tuple[str, str | None]:
    """Split ``PATH=VALUE``; a path in braces may contain ``=``. Without a value (None), any value matches."""
    if text.startswith("'"):
        text = text[1:].replace("'", "", 1)
    if text.startswith("{") and "}" in text:
        end = text.rindex("}")
        rest = text[end + 1 :]
        return text[: end + 1], rest[1:] if rest.startswith("=") else None
    path, equals, value = text.partition("=")
    return path, value if equals else None


def has_condition_value(obj: Object | None, name: str, value: str) -> bool | None:
    """Whether a status condition has this value. One observed for an older generation is ignored."""
    if obj is None:
        return None
    entry = find_condition(obj, name)
    if entry is None:
        return None
    # Like kubectl, ignore a generation that is not an integer.
    generations = (part.get("observedGeneration") for part in (entry, obj["status"]))
    observed_generation = next((value for value in generations if isinstance(value, int)), None)
    if observed_generation is not None and observed_generation < obj["metadata"].get("generation", 0):
        return None
    return True if str(entry.get("status", "")).lower() == value.lower() else None


def find_condition(obj: Object, name: str) -> Object | None:
    conditions = (obj.get("status") or {}).get("conditions") or ()
    return next((entry for entry in conditions if str(entry.get("type", "")).lower() == name.lower()), None)


def has_path_value(obj: Object | None, path: str, value: str | None) -> bool | None:
    if obj is None:
        return None
    matches = jsonpath.find(path, obj)
    if value is None:
        return True if matches and matches[0] not in (None, "") else None
    return True if matches and jsonpath.format_value(matches[0]) == value else None


def format_success(goal_name: str) -> str:
    return {"delete": "deleted", "create": "created"}.get(goal_name, "condition met")


def explain_timeout(obj: Object | None, goal_name: str) -> str:
    """Why the wait failed, from the object's status: the condition's message, else replica counts, else the phase."""
    if obj is None:
        return "it does not exist"
    if goal_name == "delete":
        finalizers = obj["metadata"].get("finalizers") or ()
        return f"its finalizers are {', '.join(finalizers)}" if finalizers else "it still exists"
    status = obj.get("status") or {}
    condition_name = goal_name.removeprefix("condition ").partition("=")[0]
    entry = find_condition(obj, condition_name)
    if entry is not None:
        details = [str(entry[key]) for key in ("reason", "message") if entry.get(key)]
        return f"{entry['type']} is {entry['status']}" + (f" ({': '.join(details)})" if details else "")
    if goal_name.startswith("condition "):
        condition_types = ", ".join(entry["type"] for entry in status.get("conditions") or ()) or "none"
        return f"it has no condition {condition_name}; it has {condition_types}"
    if "replicas" in (obj.get("spec") or {}):
        return f"{status.get('readyReplicas', 0)} of {obj['spec']['replicas']} pods ready"
    return f"its phase is {status['phase']}" if "phase" in status else "its status does not have it"
