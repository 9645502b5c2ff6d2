"""``podium attach``: connect the terminal to the program of a running container."""

import argparse

from orchestrator.cli.remote import pods as of_pods
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.verb.containers.exec import connect_terminal


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("-i", "--stdin", action="store_true", help="forward standard input to the program")
    parser.add_argument("-t", "--tty", action="store_true", help="the program has a terminal")
    of_pods.add_container_argument(parser)
    parser.add_argument("what", help="web-1 or deploy/web")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        pod = of_pods.select_named_pod(session, options.what)
        container = of_pods.select_container(pod, options.container)
        return connect_terminal(
            session, pod, "attach", [("container", container)], stdin=options.stdin, tty=options.tty
        )
