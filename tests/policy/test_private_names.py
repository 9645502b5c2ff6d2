"""Every use of a private name of CPython, asyncio, aiohttp or anyio, with what happens if the name disappears."""

import ast
import asyncio
import inspect
import re
import subprocess
import sys
from pathlib import Path

import pytest
from aiohttp import web

from orchestrator.embedding.virtual_time.clock import VirtualClock

ROOT = Path(__file__).parents[2]
DOCUMENTED_NAMES = {"_asdict", "_exit", "_field_defaults", "_fields", "_replace"}
USES = {
    # A cycle of asks through a handler's tasks ends with the timeout of an ask.
    "actors/_core/task_asks.py": "_callbacks _on_completed_fut",
    # ``atexit`` takes over, and runs when executors accept no more work: tests/actors/threaded/test_exit.py fails.
    "actors/threaded/system.py": "_register_atexit",
    # The report of a blocked event loop has no stack.
    "actors/watchdog.py": "_current_frames",
    # Waiting clients are disconnected whatever blocks the loop, and the explanation names no line.
    "orchestrator/embedding/blocked_loop.py": "_current_frames",
    # No fallback: the error of a failed virtual ``wait`` names the handlers that still run.
    "orchestrator/embedding/virtual_time/handlers.py": "_current_frames",
    # aiohttp's queue: pipelined bodies count towards the limit of heads. tests/http/limits/test_web_server.py.
    "orchestrator/http/limits/web_server.py": "_messages",
    # A lost connection waits for the garbage collector, and an empty window update or a head of more than 1 MiB ends
    # the connection.
    "orchestrator/http/http2/frames.py": "_frame_dispatch_table _headers_buffer",
    # grpclib's. No fallback: device plugins cannot register, and tests/kubelet/devices/test_plugins.py fails.
    "orchestrator/kubelet/devices/grpc_server.py": "_protocol_factory",
    # asyncio's, as is ``_attach``. No fallback: tests/actors/remoting/test_late_connections.py finds a leak.
    "actors/remoting/late_connections.py": "_server",
    # No fallback: every verb fails at its end, and so does tests/cli/test_main.py.
    "orchestrator/cli/main.py": "_run_exitfuncs",
    # The loop runs a fixed number of iterations before each jump of time: see below.
    "orchestrator/embedding/virtual_time/clock.py": "_ready",
    "orchestrator/embedding/virtual_time/ready_callbacks.py": "_ready _run _run_once",
    # The public modules take over: see below.
    "orchestrator/kubelet/runtime/process/shim_modules.py": "_accept _signal _socket",
    # No fallback: these files implement event loops, for which asyncio has no public interface. Only tests use them.
    "actors/testing/loop.py": "_callback _clock_resolution _process_events _ready _scheduled _selector _write_to_self",
    "orchestrator/embedding/virtual_time/guest_loop.py": "_clock_resolution _set_running_loop",
}
OTHER_LIBRARIES = (
    "orchestrator/kubelet/runtime/docker/",
    "orchestrator/store/log/connection",
    "orchestrator/testing/",
    "podium/",
)
"""Code that also uses private names of aiodocker, aiosqlite, kopf, pytest and the clients of Kubernetes."""
FOREIGN_BASES = {"asyncio": asyncio, "web": web}
FOREIGN_OBJECTS = re.compile(r"(.*[._(])?(loop|Loop|handle|Handle|future|transport|parser|asyncio|anyio|sys|socket)\)?")
PRIVATE_NAME = re.compile(r"_[a-zA-Z]\w*")


def walk_code(node):
    """Like ``ast.walk``, but without annotations, which are never evaluated."""
    pending = [node]
    while pending:
        node = pending.pop()
        if not isinstance(node, ast.expr_context | ast.Constant):
            annotation = getattr(node, "annotation", None) or getattr(node, "returns", None)
            pending += [child for child in ast.iter_child_nodes(node) if child is not annotation]
            yield node


def list_defined_names(nodes):
    for node in nodes:
        match node:
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name) | ast.ClassDef(name=name):
                yield name
            case ast.Name(id=name, ctx=ast.Store()) | ast.Attribute(attr=name, ctx=ast.Store()):
                yield name


def list_inherited_names(definition):
    """The private names that a class shares with its bases from asyncio and aiohttp."""
    for base in definition.bases:
        module, _, name = ast.unparse(base).partition("[")[0].partition(".")
        for ancestor in getattr(FOREIGN_BASES[module], name).__mro__[:-1] if module in FOREIGN_BASES else ():
            if ancestor.__module__ in ("collections.abc", "_asyncio"):
                continue
            names = set(re.findall(r"self\.(_[a-z]\w*)", inspect.getsource(ancestor)))
            yield from names & set(re.findall(r"(?:self\.|def |self, ')(\w+)", ast.unparse(definition)))


def list_foreign_names(nodes, own_names):
    for node in nodes:
        match node:
            case ast.ClassDef():
                yield from list_inherited_names(node)
            case ast.Import(names=aliases):
                yield from (part for alias in aliases for part in alias.name.split("."))
            case ast.ImportFrom(module=module, names=aliases) if not module.startswith(("actors", "orchestrator")):
                yield from (*module.split("."), *(alias.name for alias in aliases))
            case (
                ast.Attribute(value=owner, attr=name)
                | ast.Call(func=ast.Name(id="getattr" | "hasattr"), args=[owner, ast.Constant(value=name), *_])
            ) if name.startswith("_") and (name not in own_names or FOREIGN_OBJECTS.fullmatch(ast.unparse(owner))):
                yield name


@pytest.mark.slow
def test_only_the_listed_private_names_are_used():
    paths = [path for package in ("actors", "orchestrator", "podium") for path in (ROOT / package).rglob("*.py")]
    paths = [path for path in paths if not path.stem.endswith("_pb2") and "node_modules" not in path.parts]
    files = {path.relative_to(ROOT).as_posix(): list(walk_code(ast.parse(path.read_text()))) for path in paths}
    own_names = {name for nodes in files.values() for name in list_defined_names(nodes)}
    ignored = DOCUMENTED_NAMES | {"_advance_to_timer", "_choose_step_count", "_wait"}  # methods of Podium's own loop
    found = {
        path: " ".join(sorted(filter(PRIVATE_NAME.fullmatch, set(list_foreign_names(nodes, own_names)) - ignored)))
        for path, nodes in files.items()
    }
    unlisted = {
        path: names
        for path, names in found.items()
        if names != USES.get(path, "") and not path.startswith(OTHER_LIBRARIES)
    }
    assert not unlisted, str(unlisted)


def test_virtual_time_passes_on_a_loop_without_the_internals_of_asyncio():
    uvloop = pytest.importorskip("uvloop")

    async def sleep_for_a_day():
        clock = VirtualClock()
        with clock.passing():
            await clock.sleep(86_400)
        return clock.monotonic()

    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        assert runner.run(sleep_for_a_day()) == 86_400


@pytest.mark.parametrize(("preparation", "module"), [("", "_socket"), ("sys.modules['_socket'] = None", "socket")])
def test_the_shim_accepts_connections_with_either_socket_module(preparation, module):
    program = f"""
import signal, socket, sys
{preparation}
from orchestrator.kubelet.runtime.process.shim_modules import accept_connection, socket
listener, client = socket.socket(), socket.socket()
listener.bind(("127.0.0.1", 0))
listener.listen()
client.connect(listener.getsockname())
client.send(socket.__name__.encode())
print(accept_connection(listener).recv(10).decode())
"""
    assert subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True) == f"{module}\n"
