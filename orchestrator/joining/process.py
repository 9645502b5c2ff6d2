"""The long-lived process of a joined machine. Signals, record and progress are those of ``daemon.process``."""

from __future__ import annotations

import asyncio
import os
import signal
import sys
import time
from functools import partial
from pathlib import Path

from orchestrator.cli.terminal import duration
from orchestrator.daemon.config import ClusterConfig, settings
from orchestrator.daemon.datadir import DaemonRecord, process_start_ticks, record_path, write_record
from orchestrator.daemon.loop import new_loop
from orchestrator.daemon.process import (
    Progress,
    begin_to_stop,
    end,
    handle_signals,
    plain_logs,
    say_ready,
    tune,
    why_refused,
)
from orchestrator.joining import record
from orchestrator.joining.errors import JoinError
from orchestrator.version import __version__


def run(data_dir: Path, ready: int | None = None) -> int:
    """Run until a signal; returns the exit code. ``ready`` is the descriptor for the outcome of the start."""
    tune()
    plain_logs()
    try:
        with asyncio.Runner(loop_factory=new_loop) as runner:
            runner.run(serve(data_dir, ready, time.monotonic()))
    except JoinError as error:
        say_ready(ready, {"error": str(error)})
        print(f"podium join: {error}", file=sys.stderr)
        return 1
    return 0


async def serve(data_dir: Path, ready: int | None, began: float) -> None:
    """Run the node. Raises ``JoinError``."""
    from orchestrator.composition.specs import member_spec
    from orchestrator.joining.node import JoinedNode
    from orchestrator.memory.housekeeper import Housekeeper

    stopped: asyncio.Future[int] = asyncio.get_running_loop().create_future()
    handle_signals(partial(end, stopped))
    membership = record.read(data_dir)
    assert membership is not None, "the command has written it"
    config = ClusterConfig(**{**settings(membership.settings), "data_dir": data_dir, "kernel": os.geteuid() == 0})

    def leave() -> None:
        record.forget(data_dir)
        end(stopped, signal.SIGINT)

    node = JoinedNode(data_dir, config, membership, leave)
    try:
        await node.__aenter__()
    except JoinError:
        raise
    except Exception as error:
        raise JoinError(why_refused(error, data_dir)) from error
    try:
        await node.system.spawn(member_spec(Housekeeper, "housekeeper"))
        factory, seconds = node.components.nodes, time.monotonic() - began
        ticks = process_start_ticks(os.getpid())
        assert ticks is not None
        made = DaemonRecord(
            os.getpid(), ticks, membership.url, 1, factory.runtime, factory.note, __version__, round(seconds, 3)
        )
        write_record(data_dir, made)
        say_ready(ready, {"url": membership.url})
        if ready is None:
            print(f"{joined(made, membership.name, seconds)}\nCtrl-C stops it", flush=True)
        factory.keep_containers = await stopped == signal.SIGTERM
        begin_to_stop(factory.stopping, Progress(data_dir, made, foreground=ready is None))
    finally:
        await node.__aexit__(None, None, None)
        record_path(data_dir).unlink(missing_ok=True)


def joined(made: DaemonRecord, name: str, seconds: float) -> str:
    """The message that is shown to the user when the node has started."""
    note = f" ({made.runtime_note})" if made.runtime_note else ""
    return f"Node {name} has joined {made.url} in {duration(seconds)} · {made.runtime} runtime{note}"
