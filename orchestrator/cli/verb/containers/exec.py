"""``podium exec``: run a command in a container and exit with its exit code."""

import argparse
import asyncio
import json
import os
import shutil
import signal
import stat
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from typing import IO, Any

from actors.patterns.tasks import RequestTasks
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import pods as of_pods
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.selection import add_selection_arguments, has_manifests, select_all_or_fail
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]
STDIN, STDOUT, STDERR, ERROR, RESIZE, CLOSE = 0, 1, 2, 3, 4, 255
CHUNK_BYTES = 32 * 1024


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("-i", "--stdin", action="store_true", help="forward standard input to the command")
    parser.add_argument("-t", "--tty", action="store_true", help="allocate a terminal")
    of_pods.add_container_argument(parser)
    sessions.add_cluster_arguments(parser)
    add_selection_arguments(parser, "-f")
    parser.add_argument("what", nargs="?", help="web-1 or deploy/web")
    parser.add_argument("words", nargs="*", metavar="-- COMMAND", help="the command and its arguments, after --")


def run(options: argparse.Namespace) -> int:
    if options.words:  # Without --, an option of the command, such as -c or -n, would select another container.
        raise CommandError("put -- before the command: podium exec POD -- COMMAND", code=2)
    if not (command := options.after):
        raise CommandError("no command given; usage: podium exec POD -- COMMAND", code=2)
    with CommandSession.from_options(options) as session:
        if has_manifests(options):
            targets = select_all_or_fail(session, options, [] if options.what is None else [options.what])
            if len(targets) != 1:
                raise CommandError(f"expected one object in the manifest, found {len(targets)}")
            session.own_namespace, options.what = targets[0].namespace, targets[0].title
        pod = of_pods.select_named_pod(session, options.what or "")
        query = [("command", argument) for argument in command]
        query.append(("container", of_pods.select_container(pod, options.container)))
        return connect_terminal(session, pod, "exec", query, stdin=options.stdin, tty=options.tty)


def connect_terminal(
    session: CommandSession, pod: Object, kind: str, query: list[tuple[str, str]], *, stdin: bool, tty: bool
) -> int:
    """Connect this terminal to a program of the pod until it ends. ``kind`` is exec or attach."""
    tty = tty and sys.stdin.isatty()
    query = [*query, ("stdout", "true"), *([("stdin", "true")] if stdin else [])]
    query.append(("tty", "true") if tty else ("stderr", "true"))
    path = session.find_resource("pods").build_path(pod["metadata"]["namespace"], pod["metadata"]["name"], kind)
    source = sys.stdin.buffer if stdin else None
    with raw_terminal(tty and stdin):
        return asyncio.run(
            stream_program_io(session, path, query, source, sys.stdout.buffer, sys.stderr.buffer, tty=tty)
        )


async def stream_program_io(
    session: CommandSession,
    path: str,
    query: list[tuple[str, str]],
    source: IO[bytes] | None,
    output: IO[bytes],
    errors: IO[bytes],
    *,
    tty: bool = False,
) -> int:
    """Exchange the streams of a program with these files until it ends. Returns its exit code."""
    from orchestrator.cli.remote.sockets import V4, V5, open_websocket

    async with open_websocket(session.connection, path, query, (V5, V4)) as socket, RequestTasks(OSError) as tasks:
        if source is not None:
            tasks.start(send_input(socket, source), "stdin")
        if tty:
            forward_terminal_size(socket, tasks)
        return await receive_output(socket, output, errors)


async def receive_output(socket: Any, output: IO[bytes], errors: IO[bytes]) -> int:
    """Write the command's output until the server closes the stream; return the command's exit code."""
    code: int | None = None
    async for message in socket:
        data = message.data if isinstance(message.data, bytes) else message.data.encode()
        if not data:
            continue
        channel, content = data[0], data[1:]
        if channel == ERROR and content:
            code = parse_exit_code(json.loads(content))
        elif channel in (STDOUT, STDERR) and content:
            out = output if channel == STDOUT else errors
            out.write(content)
            out.flush()
    if code is None:
        raise CommandError("the connection ended before the command; its exit code is unknown")
    return code


def parse_exit_code(status: Object) -> int:
    """The exit code in the final ``Status``. Raises ``CommandError`` if the command could not run."""
    if status.get("status") == "Success":
        return 0
    for cause in (status.get("details") or {}).get("causes") or ():
        if cause.get("reason") == "ExitCode":
            return int(cause["message"])
    raise CommandError(str(status.get("message") or "the command could not be run"))


async def send_input(socket: Any, source: IO[bytes]) -> None:
    """Forward the input until its end. Protocol v5 then closes the channel; v4 cannot signal the end."""
    async for chunk in read_input(source):
        await socket.send_bytes(bytes((STDIN,)) + chunk)
    if socket.protocol == "v5.channel.k8s.io":
        await socket.send_bytes(bytes((CLOSE, STDIN)))


async def read_input(source: IO[bytes]) -> AsyncIterator[bytes]:
    mode = os.fstat(source.fileno()).st_mode
    if not (stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode) or source.isatty()):
        while chunk := source.read(CHUNK_BYTES):  # files and /dev/null cannot be polled, and do not block
            yield chunk
        return
    reader = asyncio.StreamReader(limit=CHUNK_BYTES)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), source)
    while chunk := await reader.read(CHUNK_BYTES):
        yield chunk


def forward_terminal_size(socket: Any, tasks: RequestTasks) -> None:
    """Send the terminal's size now and after each change."""
    loop = asyncio.get_running_loop()

    def send_size() -> None:
        columns, rows = shutil.get_terminal_size()
        size = json.dumps({"Width": columns, "Height": rows}).encode()
        tasks.start(socket.send_bytes(bytes((RESIZE,)) + size), "terminal size")

    send_size()
    loop.add_signal_handler(signal.SIGWINCH, send_size)


@contextmanager
def raw_terminal(enabled: bool) -> Iterator[None]:
    """Switch the terminal to raw mode, so that control keys reach the command."""
    if not enabled or not os.isatty(0):
        yield
        return
    import termios
    import tty

    saved_attributes = termios.tcgetattr(0)
    tty.setraw(0)
    try:
        yield
    finally:
        termios.tcsetattr(0, termios.TCSADRAIN, saved_attributes)
