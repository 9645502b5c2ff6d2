"""``podium fault``: make parts of a cluster under test fail, and repair them."""

import argparse
import sys
from contextlib import suppress
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.durations import parse_time_span, parse_whole_seconds
from orchestrator.cli.remote.session import CommandSession

FAULTS_PATH = "/podium/v1/faults"
FAULTS_DISABLED_MESSAGE = (
    "this cluster takes no faults; a daemon with real containers needs the setting `faults: true`, and a daemon with "
    "several members or a placed http-server takes none"
)
OPTIONS = ("who", "verb", "path", "times", "retry_after", "applied", "silent", "message", "fields", "nth")
POD_OPTIONS = ("phase", "container", "seconds")
TIMED_FAULTS = ("delay", "time_out", "outage", "slow_disk", "clock_skew")
"""The faults whose last argument is a duration."""
NODE_FAULTS = ("kill", "power-off", "revive", "partition", "clock-skew")


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "fault",
        help="drop SHARE · delay SECONDS · refuse CODE · time-out SECONDS · outage SECONDS · cut-watches [RESOURCE] · "
        "fail-write withhold|lose|delay|reject · hold-watch RESOURCE · old-list RESOURCE REVISION · "
        "fail-pod evict|preempt|drain|delete|oom-kill|kill-node|shut-down-node|power-off|partition|outage|cut-streams|"
        "stall-streams|end-logs [POD] · "
        "kill NODE|ACTOR · power-off NODE · revive NODE · partition NODE... · slow-disk SECONDS · "
        "fail-pull IMAGE · clock-skew NODE SECONDS · heal",
    )
    parser.add_argument("arguments", nargs="*", help="as in the list above")
    parser.add_argument(
        "-l",
        "--selector",
        metavar="LABELS",
        help="in place of NODE: each node with these labels; fail-pod: only such pods",
    )
    parser.add_argument("--who", metavar="PATTERN", help="only clients with this user name or User-Agent, as kopf*")
    parser.add_argument("--verb", metavar="VERBS", help="only these requests, as create,patch")
    parser.add_argument("--path", metavar="PATTERN", help="only requests for these resources or URL paths, as pods")
    parser.add_argument(
        "--times", type=int, metavar="N", help="end the fault after N effects (default: at heal; fail-pod: 1)"
    )
    parser.add_argument(
        "--retry-after", type=parse_whole_seconds, metavar="SECONDS", help="refuse: the header Retry-After"
    )
    parser.add_argument("--applied", action="store_true", default=None, help="time-out: perform the request anyway")
    parser.add_argument("--silent", action="store_true", default=None, help="cut-watches: do not notify the watcher")
    parser.add_argument("--fields", metavar="PATHS", help="fail-write: only a write that changes these fields")
    parser.add_argument("--nth", type=int, metavar="N", help="fail-write: which of the matching writes (default 1)")
    parser.add_argument(
        "--after",
        dest="after_seconds",
        type=parse_time_span,
        metavar="SECONDS",
        help="fail-pod: once the pod has run for this long",
    )
    parser.add_argument("--phase", help="fail-pod: wait for this phase of the pod (default Running)")
    parser.add_argument("--container", metavar="NAME", help="fail-pod oom-kill: the container (default: the first)")
    parser.add_argument("--seconds", type=parse_time_span, help="fail-pod: how long the node or the API server fails")
    parser.add_argument("--message", help="refuse, fail-pull: the text of the error")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    texts = (options.selector, options.who, options.path, options.verb, *options.arguments)
    if any(text is not None and not text.strip() for text in texts):
        raise CommandError("podium fault: an argument is empty, and would select everything", code=2)
    body = build_fault_request(options)
    selects_nodes = options.selector and "selector" not in body["options"]
    if selects_nodes and options.fault.replace("_", "-") not in NODE_FAULTS:
        raise CommandError(
            f"podium fault: -l is for fail-pod, {', '.join(NODE_FAULTS)}, not for {options.fault}", code=2
        )
    if options.namespace and body["fault"] != "fail_pod":
        print(f"podium fault: -n has no effect on {options.fault}", file=sys.stderr)
    with CommandSession.from_options(options) as session:
        if not selects_nodes:
            return _inject_fault(session, body)
        nodes = session.list(session.discovery.find_resource("nodes"), "", labels=options.selector)
        if not nodes:
            raise CommandError(f"podium fault: no node has the labels {options.selector}")
        names = [node["metadata"]["name"] for node in nodes]
        return max(_inject_fault(session, body | {"arguments": [name, *options.arguments]}) for name in names)


def _inject_fault(session: CommandSession, body: dict[str, Any]) -> int:
    try:
        response = session.connection.request("POST", FAULTS_PATH, body=body)[1]
    except ApiError as error:
        if error.code != 404:
            raise
        raise CommandError(f"podium fault: {FAULTS_DISABLED_MESSAGE}") from error
    for warning in response.get("warnings", ()):
        print(f"podium fault: {warning}", file=sys.stderr)
    print(response["fault"] if response["done"] else f"{response['fault']}: there was none")
    return 0 if response["done"] else 1


def build_fault_request(options: argparse.Namespace) -> dict[str, Any]:
    """The body of the request: the name of a method of ``cluster.faults``, and its arguments."""
    fault = options.fault.replace("-", "_")
    names = (*OPTIONS, *POD_OPTIONS, *(["selector"] if fault == "fail_pod" else []))
    fault_options = {name: getattr(options, name) for name in names if getattr(options, name) is not None}
    if options.after_seconds is not None:  # ``options.after`` has the words after ``--``.
        fault_options["after"] = options.after_seconds
    fault_arguments = list(options.arguments)
    if fault in TIMED_FAULTS and fault_arguments and fault_arguments[-1][-1].isalpha():
        with suppress(argparse.ArgumentTypeError):  # The server explains what the fault expects.
            fault_arguments[-1] = str(parse_time_span(fault_arguments[-1]))
    if fault == "fail_pod" and options.namespace and fault_arguments:
        pod = fault_arguments[1] if len(fault_arguments) > 1 else "*"
        if "/" in pod:
            raise CommandError(f"podium fault: {pod} already names a namespace; leave out -n", code=2)
        fault_arguments[1:2] = [f"{options.namespace}/{pod}"]
    return {"fault": fault, "arguments": fault_arguments, "options": fault_options}
