"""Reads damaged data, with one mutation for each seed.

Log files, write-ahead logs, snapshot files, the chunks of a snapshot, batches, commands, requests to the HTTP server,
messages of members. Reading them must give exactly what was written, or raise the documented error. Other exceptions,
endless loops and missing data are violations.
"""

import asyncio
import atexit
import random
import shutil
import tempfile
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.http.http1_server import Http1Request, Http1ServerConnection
from orchestrator.store import snapshot_file
from orchestrator.store.commands import (
    Command,
    CompactCommand,
    GrantLeaseCommand,
    RevokeLeaseCommand,
    TxnCommand,
    WriteCommand,
    decode_command,
    encode_command,
)
from orchestrator.store.errors import LogError
from orchestrator.store.etcd_api.errors import GatewayError
from orchestrator.store.etcd_api.messages import PutRequest, TxnRequest, decode_request
from orchestrator.store.log.batch import BatchDamaged, decode_batch, encode_batch
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.snapshot import UnreadableSnapshot, dump_snapshot
from orchestrator.store.protocol import Change, Compare, CompareRelation, CompareTarget
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from orchestrator.store.replication.wire import (
    ForwardProposal,
    ForwardReply,
    ReadIndexReply,
    ReadIndexRequest,
    decode_wire,
    encode_wire,
)
from tests.powercut.simulation import MEMORY_FOLDER
from tests.store.etcd_api.wire import RecordedConnection
from tests.store.mvcc.snapshots import load_snapshot
from tests.store.older import write_log


class Violation(Exception):
    """Damaged data was accepted, and differs from what was written."""


@dataclass(frozen=True)
class BaseLog:
    """The files of a log as after the kill of its process, and the content that it must have."""

    folder: Path
    content: tuple[Any, ...]


def mutate(rng: random.Random, data: bytes) -> bytes:
    """Damage the data in one random way that failing disks, incomplete copies or users can cause."""
    if not data:
        return rng.randbytes(rng.randint(1, 100))
    damaged = bytearray(data)
    offset = rng.randrange(len(damaged))
    match rng.randrange(8):
        case 0:
            damaged[offset] ^= 1 << rng.randrange(8)
        case 1:
            damaged[offset] = rng.randrange(256)
        case 2:
            del damaged[offset:]
        case 3:
            end = min(len(damaged), offset - offset % 512 + 512)
            damaged[offset - offset % 512 : end] = bytes(end - (offset - offset % 512))
        case 4:
            source_offset = rng.randrange(len(damaged))
            size = min(rng.choice((8, 512, 4096)), len(damaged) - max(offset, source_offset))
            damaged[offset : offset + size] = data[source_offset : source_offset + size]
        case 5:
            del damaged[offset : offset + rng.choice((1, 24, 512, 4120))]
        case 6:
            damaged[offset:offset] = rng.randbytes(rng.choice((1, 24, 512)))
        case 7:
            damaged[offset : offset + 4] = rng.choice((b"\xff\xff\xff\xff", bytes(4), b"\x7f\xff\xff\xff"))
    return bytes(damaged)


async def make_base_logs(root: Path) -> list[BaseLog]:
    """Logs of several sizes, with and without checkpoints and snapshots."""
    rng = random.Random(1)
    bases = []
    for number, (appends, checkpoint_at, snapshot_at) in enumerate(
        [(3, 0, 0), (12, 6, 0), (12, 12, 0), (12, 8, 5), (20, 15, 15), (20, 0, 10)]
    ):
        path = root / f"live-{number}" / "store.db"
        log = SqliteLog(path, checkpoint_idle_bytes=1)
        await log.open()
        last = 0
        for step in range(1, appends + 1):
            entries = [LogEntry(last + i, 1, rng.randbytes(rng.choice((20, 700, 5_000)))) for i in range(1, 3)]
            await log.append(HardState(1, 1, last), entries)
            last = entries[-1].index
            if step == snapshot_at:
                await log.save_snapshot(LogPosition(last, 1), [rng.randbytes(3_000), rng.randbytes(10)])
                await log.truncate(last)
            if step == checkpoint_at:
                await log.checkpoint()
        folder = root / f"base-{number}"
        shutil.copytree(path.parent, folder)
        await log.close()
        copy = SqliteLog(root / "copy" / "store.db")
        shutil.copytree(folder, root / "copy")
        bases.append(BaseLog(folder, await _read_log_content(copy)))
        shutil.rmtree(root / "copy")
    return bases + [await _make_older_base_log(root, older) for older in (1, 2)]


async def _make_older_base_log(root: Path, version: int) -> BaseLog:
    rng = random.Random(version)
    folder = root / f"older-{version}"
    appends = [
        (
            HardState(1, 1, index - 2),
            [LogEntry(index - 1, 1, rng.randbytes(700)), LogEntry(index, 1, rng.randbytes(20))],
        )
        for index in range(2, 20, 2)
    ]
    folder.mkdir()
    write_log(folder / "store.db", version, appends, (4, 1, [rng.randbytes(3_000), rng.randbytes(10)]))
    shutil.copytree(folder, root / "copy")
    content = await _read_log_content(SqliteLog(root / "copy" / "store.db"))
    shutil.rmtree(root / "copy")
    return BaseLog(folder, content)


async def _read_log_content(log: SqliteLog) -> tuple[Any, ...]:
    try:
        recovered = await log.open()
        chunks = [chunk async for chunk in log.read_snapshot()]
    finally:
        await log.close()
    return (
        recovered.state,
        recovered.snapshot,
        [e for e in recovered.entries if e.index > recovered.snapshot.index],
        chunks,
    )


async def fuzz_log(rng: random.Random, base: BaseLog, folder: Path) -> None:
    """Damage one file of a log, or two. The log must then have its whole content or refuse to open."""
    shutil.copytree(base.folder, folder)
    names = [name for name in ("store.db", "store.db-wal") if (folder / name).exists()]
    path = folder / rng.choice(names)
    path.write_bytes(mutate(rng, path.read_bytes()))
    if rng.random() < 0.1:
        path = folder / rng.choice(names)
        path.write_bytes(mutate(rng, path.read_bytes()))
    if (folder / "store.db").stat().st_size == 0 and not (folder / "store.db.mark").exists():
        return  # Formats 1 and 2 have no watermark, so an emptied file equals a new file.
    try:
        content = await _read_log_content(SqliteLog(folder / "store.db"))
    except LogError:
        return
    if content != base.content:
        raise Violation(f"{base.folder.name}, {path.name}: opened, and holds something else than was written")


def make_state_machine() -> StateMachine:
    machine = StateMachine()
    for command in COMMANDS:
        machine.apply(command)
    return machine


COMMANDS: list[Command] = [
    GrantLeaseCommand(1, 60_000),
    WriteCommand(
        2, [Change(f"k/{i}", (b"meta %d" % i, b"x" * 100, b"rest"), None, {"f": "v"}) for i in range(5)], "r1"
    ),
    WriteCommand(
        3, [Change("k/1", (None, b"new", None)), Change("k/2", None), Change("k/9", (b"y" * 300,), 0, None, 1)]
    ),
    TxnCommand(4, [Compare("k/3", CompareTarget.VERSION, CompareRelation.EQUAL, 1)], [Change("k/3", None)], [], "r2"),
    CompactCommand(5, 3),
    WriteCommand(6, [Change("k/2", (b"back",)), Change("k/9", (b"z",))]),
    RevokeLeaseCommand(7, 1),
]


def fuzz_snapshot_file(rng: random.Random, chunks: list[bytes], folder: Path) -> None:
    folder.mkdir()
    path = folder / "snapshot"
    path.write_bytes(mutate(rng, b"".join(snapshot_file.frame_chunks(chunks))))
    try:
        read_chunks = list(snapshot_file.read_snapshot_file(path))
    except snapshot_file.SnapshotDamaged:
        return
    if read_chunks != chunks:
        raise Violation("a snapshot file was read, and holds something else than was written")


def fuzz_chunks(rng: random.Random, chunks: list[bytes]) -> None:
    """Damage that no checksum finds: the bytes are loaded as some state, or ``UnreadableSnapshot`` is raised."""
    index = rng.randrange(len(chunks))
    damaged = [*chunks[:index], mutate(rng, chunks[index]), *chunks[index + 1 :]]
    try:
        list(dump_snapshot(load_snapshot(damaged)))
    except UnreadableSnapshot:
        return


def fuzz_batch(rng: random.Random) -> None:
    entries = [LogEntry(i, 2, rng.randbytes(rng.choice((0, 3, 80)))) for i in range(4, 4 + rng.randrange(4))]
    state = HardState(2, 1, 3)
    damaged = mutate(rng, encode_batch(state, entries)[0])
    try:
        batch = decode_batch(damaged)
    except BatchDamaged:
        return
    if (batch.state, batch.entries) != (state, entries):
        raise Violation("a batch was read, and holds something else than was written")


def fuzz_command(rng: random.Random) -> None:
    """Damage that no checksum finds: the decoder refuses the bytes, or all state machines apply it identically."""
    try:
        command = decode_command(mutate(rng, encode_command(rng.choice(COMMANDS))))
    except msgspec.MsgspecError:
        return
    first, second = make_state_machine(), make_state_machine()
    if first.apply(command) != second.apply(command):
        raise Violation(f"two machines disagree about {command}")


REQUESTS = [
    b"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 31\r\n\r\n" + b'{"key":"YQ==","value":"Yg=="}  ',
    b"POST /v3/kv/txn HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n",
    b"GET /health HTTP/1.1\r\nConnection: close\r\n\r\n",
]


def fuzz_request(rng: random.Random) -> None:
    """Send damaged requests to the HTTP server in chunks. It must answer them, or refuse them and close the
    connection."""

    def serve(request: Http1Request) -> None:
        try:
            decode_request(request.body, rng.choice((PutRequest, TxnRequest)))
        except GatewayError:
            request.respond(b"refused", 400)
        else:
            request.respond(b"done")

    wire = RecordedConnection(Http1ServerConnection(serve, lambda _: None))
    remaining = mutate(rng, rng.choice(REQUESTS) + rng.choice(REQUESTS))
    while remaining and not wire.closed:
        size = rng.randint(1, len(remaining))
        wire.feed(remaining[:size])
        remaining = remaining[size:]
    try:
        wire.answers()
    except AssertionError as error:
        raise Violation(str(error)) from error


def fuzz_wire(rng: random.Random) -> None:
    """Damage a message between members. The decoder must return a message or refuse it."""
    message: Any = rng.choice(
        (
            ForwardProposal(1, 2, 3, b"payload"),
            ForwardReply(1, 2, 3, 4, 5),
            ReadIndexRequest(1, 2, 3),
            ReadIndexReply(1, 2, 3, 4),
        )
    )
    try:
        decode_wire(mutate(rng, encode_wire(message)))
    except msgspec.MsgspecError, UnicodeDecodeError:
        return


@cache
def _build_fuzzers():
    """Return the fuzzers, and the folder in which they write."""
    root = Path(tempfile.mkdtemp(prefix="podium-fuzz-", dir=MEMORY_FOLDER))
    atexit.register(shutil.rmtree, root)
    bases = asyncio.run(make_base_logs(root))
    chunks = list(dump_snapshot(make_state_machine()))
    folder = root / "case"
    fuzzers: list[Callable[[random.Random], Awaitable[None] | None]] = [
        lambda rng: fuzz_log(rng, rng.choice(bases), folder),
        lambda rng: fuzz_log(rng, rng.choice(bases), folder),
        lambda rng: fuzz_snapshot_file(rng, chunks, folder),
        lambda rng: fuzz_chunks(rng, chunks),
        fuzz_batch,
        fuzz_command,
        fuzz_request,
        fuzz_wire,
    ]
    return fuzzers, folder


def run_seed(seed: int) -> dict[str, int]:
    fuzzers, folder = _build_fuzzers()
    shutil.rmtree(folder, ignore_errors=True)

    async def run_fuzzer() -> None:
        if (pending := fuzzers[seed % len(fuzzers)](random.Random(seed))) is not None:
            await pending

    asyncio.run(run_fuzzer())
    return {"mutations": 1}
