"""``podium run``: create a pod from an image, in the foreground if wanted."""

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.durations import parse_duration_argument
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb import pairs
from orchestrator.cli.verb.creation import create_objects
from orchestrator.cli.verb.creation.foreground import attach_until_exit, delete_pod

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name", help="name of the new object")
    parser.add_argument("--image", required=True, help="image of the container")
    parser.add_argument("--port", type=int, default=0, help="port on which the container listens")
    parser.add_argument("--expose", action="store_true", help="also create a Service for the port")
    parser.add_argument(
        "--env", action="append", default=[], metavar="KEY=VALUE", help="an environment variable; repeatable"
    )
    parser.add_argument("--labels", "-l", default="", metavar="KEY=VALUE,...", help="default run=NAME")
    parser.add_argument(
        "--restart", choices=("Always", "OnFailure", "Never"), help="default Always, in the foreground Never"
    )
    parser.add_argument("-i", "--stdin", action="store_true", help="stay in the foreground and forward standard input")
    parser.add_argument("-t", "--tty", action="store_true", help="the same, with a terminal")
    parser.add_argument("--attach", action="store_true", help="stay in the foreground and print the output")
    parser.add_argument("--rm", action="store_true", help="delete the pod when its program has ended")
    parser.add_argument(
        "--pod-running-timeout",
        type=parse_duration_argument,
        default=60.0,
        metavar="DURATION",
        help="how long the pod may take to run (default 1m)",
    )
    parser.add_argument("--image-pull-policy", default="", help="Always, IfNotPresent or Never")
    parser.add_argument(
        "--command",
        dest="as_command",
        action="store_true",
        help="the words after -- are the command, not arguments of the image's command",
    )
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    if not options.name or not options.image:
        raise CommandError("the name and --image may not be empty", code=2)
    if options.expose and not options.port:
        raise CommandError("--expose needs --port", code=2)
    if options.rm and not is_foreground(options):
        raise CommandError("--rm needs -i, -t or --attach", code=2)
    if is_foreground(options) and (options.output or options.dry_run != "none"):
        raise CommandError("-i, -t and --attach run the pod: leave out --dry-run and -o", code=2)
    objects = [build_pod(options)]
    if options.expose:
        objects.append(build_service(options, objects[0]["metadata"]["labels"]))
    with CommandSession.from_options(options) as session:
        if is_foreground(options):
            return run_in_foreground(session, objects, options)
        return create_objects.create_and_print(session, objects, options)


def is_foreground(options: argparse.Namespace) -> bool:
    return bool(options.stdin or options.tty or options.attach)


def run_in_foreground(session: CommandSession, objects: list[Object], options: argparse.Namespace) -> int:
    """Create the objects and connect to the pod, which is the first one. Returns the exit code of its program."""
    created = session.create(session.discovery.find_kind("v1", "Pod"), objects[0])
    try:
        for obj in objects[1:]:
            session.create(session.discovery.find_kind("v1", obj["kind"]), obj)
        return attach_until_exit(
            session, created, stdin=options.stdin, tty=options.tty, seconds=options.pod_running_timeout
        )
    finally:
        if options.rm:
            delete_pod(session, created)


def build_pod(options: argparse.Namespace) -> Object:
    container: Object = {"name": options.name, "image": options.image}
    if options.after:
        container["command" if options.as_command else "args"] = list(options.after)
    if options.env:
        container["env"] = [{"name": key, "value": value} for key, value in pairs.parse_pairs(options.env).items()]
    if options.port:
        container["ports"] = [{"containerPort": options.port}]
    if options.stdin:
        container |= {"stdin": True, "stdinOnce": True}
    if options.tty:
        container["tty"] = True
    if options.image_pull_policy:
        container["imagePullPolicy"] = options.image_pull_policy
    labels = pairs.parse_pairs(options.labels.split(",")) if options.labels else {"run": options.name}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": options.name, "labels": labels},
        "spec": {"containers": [container], "restartPolicy": choose_restart_policy(options)},
    }


def choose_restart_policy(options: argparse.Namespace) -> str:
    return options.restart or ("Never" if is_foreground(options) else "Always")


def build_service(options: argparse.Namespace, labels: Object) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": options.name},
        "spec": {"selector": labels, "ports": [{"port": options.port, "targetPort": options.port}]},
    }
