"""``podium fork``: try a command on a copy of a cluster, and see what it would do.

The copy is of now, of an earlier time, or of a snapshot file (``podium store snapshot save``).
The copy is in memory, with simulated nodes and containers, and in virtual time. The cluster itself is only read.
"""

import argparse
import asyncio
import gc
import os
import sys
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors.patterns.tasks import RequestTasks
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.durations import parse_time_span
from orchestrator.cli.remote.impersonation import refuse_impersonation
from orchestrator.cli.remote.session import CommandSession
from orchestrator.daemon.progress import format_duration

if TYPE_CHECKING:
    from orchestrator.embedding.cluster import Cluster
    from orchestrator.embedding.forks.dump import Dump

Object = dict[str, Any]
REQUIRED_RESOURCES = (
    *("nodes", "pods", "replicationcontrollers", "jobs.batch", "cronjobs.batch"),
    *("deployments.apps", "replicasets.apps", "statefulsets.apps", "daemonsets.apps"),
)
"""Without all objects of these resources, a copy says nothing about what would happen to pods."""
UNREAD_RESOURCES = ("componentstatuses", "events.events.k8s.io")
"""Resources that store no objects of their own."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.usage = "podium fork [--at MOMENT | --snapshot FILE] [--within DURATION] -- COMMAND [ARGUMENT ...]"
    parser.add_argument(
        "--within",
        type=parse_time_span,
        default=600.0,
        metavar="DURATION",
        help="how long the copy may take to settle after the command, in its own time (default 10m)",
    )
    parser.add_argument("--snapshot", type=Path, metavar="FILE", help="copy the cluster that this file has saved")
    sessions.add_point_in_time_argument(parser, text="copy the cluster as it was then")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    if not options.after:
        raise CommandError("podium fork: expected a command, as in: podium fork -- kubectl drain node-1", code=2)
    gc.disable()  # Nearly all objects that are created until the copy runs stay until the end.
    try:
        return _read_and_run(options)
    finally:
        gc.enable()


def _read_and_run(options: argparse.Namespace) -> int:
    begin: float | None = None
    missing: list[str] = []
    namespace = options.namespace or ""
    if options.snapshot:
        if options.at:
            raise CommandError("podium fork: a snapshot holds one point in time: give --at or --snapshot", code=2)
        refuse_impersonation(options, "podium fork --snapshot")
        dump, begin = read_snapshot(options.snapshot)
    else:
        with CommandSession.from_options(options) as session:
            dump, missing = read_cluster_objects(session)
            namespace = session.namespace
            begin = session.now if options.at else None
    from orchestrator.testing.companion import log_errors_only

    log_errors_only()
    return asyncio.run(
        _run_on_fork(dump, options.after, options.within, begin, namespace=namespace, is_complete=not missing)
    )


def _is_mirrored_slice(obj: Object) -> bool:
    manager = (obj["metadata"].get("labels") or {}).get("endpointslice.kubernetes.io/managed-by")
    return manager == "endpointslicemirroring-controller.k8s.io"


def read_cluster_objects(session: CommandSession) -> tuple[Dump, list[str]]:
    """Every object that the user may list in the whole cluster, and the names of the other resources.

    Raises ``CommandError`` if one of ``REQUIRED_RESOURCES`` is among the latter.
    """
    from orchestrator.embedding.forks.dump import Dump

    dump, forbidden = Dump(), []
    for resource in sorted(
        session.discovery.list_resources(), key=lambda resource: resource.plural_name == "endpoints"
    ):
        if "list" not in resource.verbs or not resource.preferred or resource.plural_name in UNREAD_RESOURCES:
            continue
        if resource.group == "metrics.k8s.io":
            continue
        if resource.plural_name == "endpoints" and not any(map(_is_mirrored_slice, dump.objects)):
            continue  # Each read counts as a use of this deprecated API, and only hand-written Endpoints are needed.
        type_fields = {"apiVersion": resource.api_version, "kind": resource.kind}
        try:
            for page in session.iter_pages(resource.build_path(""), {}):
                dump.add_objects(type_fields | item for item in page.get("items") or ())
        except ApiError as error:
            if error.code not in (403, 404, 405):
                raise
            forbidden.append(resource.plural_name)
    session.connection.warnings.clear()  # They concern deprecated resources that the user has not asked for.
    if required := [name for name in REQUIRED_RESOURCES if name in forbidden]:
        raise CommandError(f"podium fork copies the whole cluster, but you may not list all {', '.join(required)}")
    if forbidden:
        print(f"not copied, because you may not read them: {', '.join(forbidden)}", file=sys.stderr)
    return dump, forbidden


def read_snapshot(path: Path) -> tuple[Dump, float | None]:
    """The objects in a snapshot of the store, and the time when it was saved, if that is known."""
    from orchestrator.embedding.forks.dump import Dump
    from orchestrator.store.backup import read_snapshot_values
    from orchestrator.store.mvcc.snapshot import UnreadableSnapshot
    from orchestrator.store.snapshot_file import SnapshotDamaged

    try:
        values, saved = read_snapshot_values(path)
    except (SnapshotDamaged, UnreadableSnapshot) as error:
        raise CommandError(f"podium fork: {error}") from error
    except OSError as error:
        raise CommandError(f"podium fork: cannot read {path}: {error.strerror}") from error
    return Dump.from_store(values), saved or None


async def _run_on_fork(
    dump: Dump,
    command_line: list[str],
    within: float,
    begin: float | None,
    *,
    namespace: str,
    is_complete: bool,
) -> int:
    from orchestrator.embedding.cluster import Fork
    from orchestrator.embedding.forks.forking import describe_changes, read_workload_pods
    from orchestrator.embedding.unmet import Unmet

    start_time = None if begin is None else datetime.fromtimestamp(begin, UTC)
    async with Fork(dump, serve=True, begin=start_time) as cluster:
        gc.freeze()
        gc.enable()
        before = cluster.before
        for skipped in cluster.skipped:
            print(f"not copied: {skipped.what}: {skipped.reason}", file=sys.stderr)
        began = cluster.age()
        code = await _run_command(cluster, command_line, namespace)
        try:
            await cluster.changes(within)
        except Unmet:
            print(f"the copy did not settle within {format_duration(within)} of its time", file=sys.stderr)
        after = await read_workload_pods(cluster)
        change_lines = describe_changes(before, after)
        if code:
            print(f"\nthe command has failed with exit status {code}, so the result may be partial")
        if not is_complete:
            print("\nthe copy lacks objects that you may not read, so the cluster may behave differently")
        if change_lines:
            print(f"\nafter {format_duration(cluster.age() - began)} of its time:")
        elif is_complete and not cluster.skipped:
            print("\nno pod would change")
        else:
            print("\nno pod of the incomplete copy changed")
        print(*(f"  {line}" for line in change_lines), sep="\n")
        for name, workload in after.items():
            newly_waiting = len(workload.waiting) - len(before[name].waiting if name in before else ())
            if newly_waiting > 0:
                print(
                    f"  {name}: {newly_waiting} not ready: {await _explain_waiting_pod(cluster, workload.waiting[0])}"
                )
    return code


async def _explain_waiting_pod(cluster: Cluster, pod: str) -> str:
    namespace, _, name = pod.partition("/")
    return await cluster.why("pod", name, namespace=namespace) or f"pod/{name} is starting"


async def _run_command(cluster: Cluster, command_line: list[str], namespace: str) -> int:
    """Run the command against the copy, whose time passes while the command waits."""
    from orchestrator.embedding.verbs import get_runtime
    from orchestrator.embedding.virtual_time.auto_advance import advance_time_for_clients
    from orchestrator.testing.isolation.environment import isolate_environment

    with tempfile.TemporaryDirectory(prefix="podium-fork-") as folder:
        kubeconfig = Path(folder) / "kubeconfig"
        kubeconfig.touch(mode=0o600)
        kubeconfig.write_text(cluster.kubeconfig(namespace=namespace))
        environment = isolate_environment(os.environ, kubeconfig)
        try:
            command = await asyncio.create_subprocess_exec(*command_line, env=environment)
        except OSError as error:
            raise CommandError(f"podium fork: cannot run {command_line[0]}: {error.strerror}", code=127) from error
        async with RequestTasks() as tasks:
            tasks.start(advance_time_for_clients(get_runtime(cluster)), "time of the fork")
            code = await command.wait()
        return code if code >= 0 else 128 - code
