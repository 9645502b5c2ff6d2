"""``podium logs``: print the logs of containers."""

import argparse
import math
import sys
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.cli.errors import CommandError
from orchestrator.cli.parsing import refuse_flags
from orchestrator.cli.remote import pods as of_pods
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import CHUNK_BYTES, iter_response_lines
from orchestrator.cli.remote.durations import parse_time_span
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.verb.visiting import report_no_match

Object = dict[str, Any]
MAX_FOLLOWED = 64
"""Maximum number of logs followed at once; each takes a thread and a connection."""


class LogSource(NamedTuple):
    namespace: str
    pod: str
    container: str


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="*", help="web-1 [container] · deploy/web · -l app=web")
    of_pods.add_container_argument(parser)
    parser.add_argument("--all-containers", action="store_true", help="logs of all containers of each pod")
    parser.add_argument("-l", "--selector", default="", metavar="LABELS", help="logs of all matching pods")
    parser.add_argument("-f", "--follow", action="store_true", help="keep printing new lines")
    parser.add_argument(
        "--tail", type=int, default=None, metavar="LINES", help="print only this many last lines (-1: all)"
    )
    parser.add_argument("-p", "--previous", action="store_true", help="logs of the container before its last restart")
    parser.add_argument("--timestamps", action="store_true", help="start each line with its time")
    parser.add_argument("--since", type=parse_time_span, default=0.0, metavar="DURATION", help="5m, 1h")
    parser.add_argument("--since-time", default="", metavar="TIME", help="2026-01-02T03:04:05Z")
    parser.add_argument("--limit-bytes", type=int, default=0, help="print at most this many bytes of each log")
    parser.add_argument("--prefix", action="store_true", help="start each line with its pod and container")
    parser.add_argument("--daemon", action="store_true", help="print the log of the daemon on this machine instead")
    parser.add_argument(
        "--export", type=Path, metavar="FILE", help="write a .tar.gz with all objects, Events and logs, but no Secrets"
    )
    parser.add_argument(
        "--data-dir", type=Path, help="with --daemon or --export: the data directory (default ~/.podium)"
    )
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    if options.export:
        from orchestrator.cli.verb.containers.export import export_logs

        return export_logs(options)
    if options.daemon:
        from orchestrator.cli.verb.containers.daemon_log import print_daemon_log

        return print_daemon_log(options)
    if options.data_dir:
        raise CommandError("podium logs: --data-dir needs --daemon; --kubeconfig selects the cluster of a pod", code=2)
    if options.since:
        refuse_flags(options, "--since", "--since-time")
    if options.all_containers:
        refuse_flags(options, "--all-containers", "--container")
    if (options.tail or 0) < -1:
        raise CommandError(f"--tail: expected -1 or more, found {options.tail}", code=2)
    with CommandSession.from_options(options) as session:
        sources = select_log_sources(session, options)
        if len(sources) == 1 and not options.prefix:
            return copy_log(session, sources[0], options)
        if options.follow:
            follow_all_logs(session, sources, options)
        for source in () if options.follow else sources:
            copy_log_lines(session, source, options)
        if not sources:
            report_no_match(session)
    return session.exit_code


def select_log_sources(session: CommandSession, options: argparse.Namespace) -> list[LogSource]:
    if options.selector.strip():
        if options.what:
            raise CommandError("give a name or -l SELECTOR, not both", code=2)
        pods = session.list(session.find_resource("pods"), labels=options.selector)
        return [source for pod in pods for source in list_pod_sources(pod, options)]
    if not options.what or len(options.what) > 2:
        raise CommandError("expected a pod, a workload such as deploy/web, or -l SELECTOR", code=2)
    if len(options.what) == 2:
        refuse_flags(options, "a container after the pod", "--container", "--all-containers")
        options.container = options.what.pop()
    return list_pod_sources(of_pods.select_named_pod(session, options.what[0]), options)


def list_pod_sources(pod: Object, options: argparse.Namespace) -> list[LogSource]:
    metadata = pod["metadata"]
    names = (
        of_pods.list_container_names(pod)
        if options.all_containers
        else [of_pods.select_container(pod, options.container)]
    )
    return [LogSource(metadata["namespace"], metadata["name"], name) for name in names]


def build_log_query(source: LogSource, options: argparse.Namespace) -> dict[str, str | int | bool | None]:
    tail = 10 if options.tail is None and options.selector else options.tail
    return {
        "container": source.container,
        "follow": options.follow,
        "previous": options.previous,
        "timestamps": options.timestamps,
        "tailLines": str(tail) if tail is not None and tail >= 0 else None,
        "sinceSeconds": math.ceil(options.since) if options.since else None,
        "sinceTime": options.since_time,
        "limitBytes": options.limit_bytes or None,
    }


def build_log_path(session: CommandSession, source: LogSource) -> str:
    return session.find_resource("pods").build_path(source.namespace, source.pod, "log")


def copy_log(session: CommandSession, source: LogSource, options: argparse.Namespace) -> int:
    """Copy the log to standard output unchanged."""
    with session.connection.open_stream(
        build_log_path(session, source), build_log_query(source, options), accept="*/*"
    ) as response:
        while chunk := response.read1(CHUNK_BYTES):
            sys.stdout.buffer.write(chunk)
            sys.stdout.buffer.flush()
    return 0


def copy_log_lines(session: CommandSession, source: LogSource, options: argparse.Namespace) -> None:
    prefix = f"[pod/{source.pod}/{source.container}] ".encode() if options.prefix else b""
    path, query = build_log_path(session, source), build_log_query(source, options)
    with session.continue_after_failure(), session.connection.open_stream(path, query, accept="*/*") as response:
        for line in iter_response_lines(response, keep_all=True):
            sys.stdout.buffer.write(prefix + line + b"\n")
            sys.stdout.buffer.flush()


def follow_all_logs(session: CommandSession, sources: Sequence[LogSource], options: argparse.Namespace) -> None:
    if len(sources) > MAX_FOLLOWED:
        raise CommandError(f"expected at most {MAX_FOLLOWED} containers to follow, found {len(sources)}")
    threads = [
        threading.Thread(target=copy_log_lines, args=(session, source, options), name=f"log {source.pod}", daemon=True)
        for source in sources
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
