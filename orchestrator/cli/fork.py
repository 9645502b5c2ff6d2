"""``podium fork``: try a command on a copy of a cluster, and see what it would do.

The copy is of now, of an earlier moment, or of a snapshot file (``podium store snapshot save``).
The copy is in memory, with simulated nodes and containers, and in virtual time. The cluster itself is only read.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import sys
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.durations import seconds
from orchestrator.cli.remote.session import Session
from orchestrator.cli.terminal import CommandError, duration

if TYPE_CHECKING:
    from orchestrator.embedding.cluster import Cluster

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.usage = "podium fork [--at MOMENT | --snapshot FILE] [--within DURATION] -- COMMAND [ARGUMENT ...]"
    parser.add_argument(
        "--within",
        type=seconds,
        default=600.0,
        metavar="DURATION",
        help="how long the copy may take to settle after the command, in its own time (default 10m)",
    )
    parser.add_argument("--snapshot", type=Path, metavar="FILE", help="copy the cluster that this file has saved")
    sessions.moment(parser, text="copy the cluster as it was then")
    sessions.arguments(parser)


def run(options: argparse.Namespace) -> int:
    if not options.after:
        raise CommandError("podium fork: expected a command, as in: podium fork -- kubectl drain node-1", code=2)
    begin: float | None = None
    if options.snapshot:
        if options.at:
            raise CommandError("podium fork: a snapshot has one moment: give --at or --snapshot", code=2)
        dump, begin = read_snapshot(options.snapshot)
    else:
        with Session.begin(options) as session:
            dump = read(session)
            begin = session.now if options.at else None
    from orchestrator.testing.companion import log_errors_only

    log_errors_only()
    return asyncio.run(_fork(dump, options.after, options.within, begin))


def read(session: Session) -> list[Object]:
    """Every object that the user may read."""
    from orchestrator.testing.forking import MADE_BY_A_COPY

    found: list[Object] = []
    refused = []
    for resource in session.discovery.resources():
        if "list" not in resource.verbs or not resource.preferred or resource.resource in MADE_BY_A_COPY:
            continue
        if resource.group == "metrics.k8s.io":
            continue
        try:
            found += session.list(resource, "")
        except ApiError as error:
            if error.code not in (403, 404, 405):
                raise
            refused.append(resource.plural_name)
    if refused:
        print(f"not copied, because you may not read them: {', '.join(refused)}", file=sys.stderr)
    return found


def read_snapshot(path: Path) -> tuple[list[Object], float | None]:
    """The objects in a snapshot of the store, and the time when it was saved, if that is known."""
    from orchestrator.store.backup import contents
    from orchestrator.store.snapshot import Unreadable
    from orchestrator.store.snapshot_file import SnapshotDamaged
    from orchestrator.testing.forking import objects_of

    try:
        values, saved = contents(path)
    except (SnapshotDamaged, Unreadable) as error:
        raise CommandError(f"podium fork: {error}") from error
    except OSError as error:
        raise CommandError(f"podium fork: cannot read {path}: {error.strerror}") from error
    return objects_of(values), saved or None


async def _fork(dump: list[Object], words: list[str], within: float, begin: float | None) -> int:
    from orchestrator.embedding.cluster import Fork
    from orchestrator.embedding.unmet import Unmet
    from orchestrator.testing.forking import changes, look

    moment = None if begin is None else datetime.fromtimestamp(begin, UTC)
    async with Fork(dump, serve=True, begin=moment) as cluster:
        before = cluster.before
        for one in cluster.skipped:
            print(f"not copied: {one.what}: {one.reason}", file=sys.stderr)
        began = cluster.age()
        code = await _run(cluster, words)
        try:
            await cluster.changes(within)
        except Unmet:
            print(f"the copy did not settle within {duration(within)} of its time", file=sys.stderr)
        after = await look(cluster)
        found = changes(before, after)
        print(f"\nafter {duration(cluster.age() - began)} of its time:" if found else "\nno pod would change")
        print(*(f"  {line}" for line in found), sep="\n")
        for name, workload in after.items():
            more = len(workload.waiting) - len(before[name].waiting if name in before else ())
            if more > 0:
                print(f"  {name}: {more} not ready: {await _reason(cluster, workload.waiting[0])}")
    return code


async def _reason(cluster: Cluster, pod: str) -> str:
    space, _, name = pod.partition("/")
    return await cluster.why("pod", name, namespace=space) or f"pod/{name} is starting"


async def _run(cluster: Cluster, words: list[str]) -> int:
    """Run the command against the copy, whose time passes while the command waits."""
    from orchestrator.testing.pacing import let_time_pass

    with tempfile.TemporaryDirectory(prefix="podium-fork-") as folder:
        kubeconfig = Path(folder) / "kubeconfig"
        kubeconfig.touch(mode=0o600)
        kubeconfig.write_text(cluster.kubeconfig())
        environment = {**os.environ, "KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": str(Path(folder) / "cache")}
        try:
            command = await asyncio.create_subprocess_exec(*words, env=environment)
        except OSError as error:
            raise CommandError(f"podium fork: cannot run {words[0]}: {error.strerror}", code=127) from error
        passing = asyncio.create_task(let_time_pass(cluster))
        try:
            code = await command.wait()
        finally:
            passing.cancel()
        return code if code >= 0 else 128 - code
