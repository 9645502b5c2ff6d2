"""``podium wait``: wait until a condition holds; at the timeout, print the object's state that explains why not."""

import argparse
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from orchestrator.apimachinery import jsonpath
from orchestrator.apimachinery.conditions import (
    describe_condition,
    find_condition,
    has_current_condition,
    list_conditions,
    read_status,
)
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.durations import parse_duration_argument
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments, select_objects
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.progress import show_progress
from orchestrator.cli.show.results import ResultPrinter
from orchestrator.cli.verb.visiting import Result, visit_objects
from orchestrator.daemon.progress import format_duration

Object = dict[str, Any]
WaitCondition = Callable[[Object | None], bool | None]
"""A condition on an object: True if it holds, None if not yet."""


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-l --field-selector --all -f", "deploy/web · pods -l app=web · pod web-1")
    parser.add_argument(
        "--for",
        dest="goal",
        action="append",
        required=True,
        metavar="GOAL",
        help="condition=Available[=True] · delete · create · jsonpath={.status.phase}=Running; may be repeated",
    )
    parser.add_argument(
        "--timeout", type=parse_duration_argument, default=30.0, metavar="DURATION", help="30s, 5m (default 30s)"
    )
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    goals = sorted(map(parse_goal, options.goal), key=lambda goal: goal[1] != "create")
    awaits_deletion = all(name == "delete" for _, name in goals)
    deadline = time.monotonic() + options.timeout

    def wait_for_goal(
        is_met: WaitCondition, goal_name: str, target: SelectedObject, options: argparse.Namespace
    ) -> Result:
        obj = originals.get(target.build_path())
        uid = obj["metadata"].get("uid", "") if obj else ""
        with show_progress(f"waiting for {goal_name} of {target.title}"):
            for obj in target.watch(deadline - time.monotonic(), uid):
                if obj is None and goal_name not in ("delete", "create"):
                    raise CommandError(f"{target.title} does not exist; --for=create waits for its creation")
                if is_met(obj):
                    return Result({"delete": "deleted", "create": "created"}.get(goal_name, "condition met"))
        waited = f"waited {format_duration(options.timeout)} for {goal_name} of {target.title}"
        raise CommandError(f"{waited}: {explain_timeout(obj, goal_name)}")

    with CommandSession.from_options(options) as session:
        targets = list(select_objects(session, options, options.what))
        if not targets and not awaits_deletion and not session.exit_code:
            raise CommandError(f"nothing matches {' '.join(options.what) or 'the selection'}")
        # An object may be replaced during the wait for another object.
        originals = {target.build_path(): next(target.watch(0)) for target in targets if awaits_deletion}
        for goal in goals:
            visit_objects(targets, options, partial(wait_for_goal, *goal), ResultPrinter(options))
    return session.exit_code


def parse_goal(text: str) -> tuple[WaitCondition, str]:
    """Parse ``--for``: the condition, and its name for messages. Raises ``CommandError``."""
    head, _, rest = text.partition("=")
    if text == "delete":
        return lambda obj: True if obj is None else None, "delete"
    if text == "create":
        return lambda obj: None if obj is None else True, "create"
    if head == "condition" and rest:
        name, _, value = rest.partition("=")
        return lambda obj: has_current_condition(obj or {}, name, value or "True") or None, f"condition {rest}"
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


def has_path_value(obj: Object | None, path: str, value: str | None) -> bool | None:
    if obj is None:
        return None
    matches = jsonpath.find(path, obj)
    if len(matches) > 1:
        raise CommandError(f"{path} matches {len(matches)} values; select one with an index or a filter")
    if value is None:
        return True if matches and matches[0] not in (None, "") else None
    return True if matches and jsonpath.format_value(matches[0]).strip() == value.strip() else None


def explain_timeout(obj: Object | None, goal_name: str) -> str:
    """Why the wait failed, from the object's status: the condition's message, else replica counts, else the phase."""
    if obj is None:
        return "it does not exist"
    if goal_name == "delete":
        finalizers = obj["metadata"].get("finalizers") or ()
        return f"its finalizers are {', '.join(finalizers)}" if finalizers else "it still exists"
    status = read_status(obj)
    condition_name = goal_name.removeprefix("condition ").partition("=")[0]
    entry = find_condition(obj, condition_name)
    if entry is not None:
        is_current = has_current_condition(obj, condition_name, str(entry["status"]))
        return describe_condition(entry) + ("" if is_current else ", but its observedGeneration is outdated")
    if goal_name.startswith("condition "):
        condition_types = ", ".join(str(entry.get("type")) for entry in list_conditions(obj)) or "none"
        return f"it has no condition {condition_name}; it has {condition_types}"
    if "replicas" in (obj.get("spec") or {}):
        return f"{status.get('readyReplicas', 0)} of {obj['spec']['replicas']} pods ready"
    return f"its phase is {status['phase']}" if "phase" in status else "its status does not have it"
