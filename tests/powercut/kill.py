"""Kills a real process with a busy store repeatedly.

Each process opens the log of the previous one, checks that it has everything acknowledged, and writes until it is
killed: often during an append, a checkpoint, a snapshot or its recovery. The processes are forked from one that has
imported all modules, which makes a kill take only a fraction of a second. Every other log has the settings of ``podium
store serve``: a reserved write-ahead log, and small appends on the thread of the event loop.
"""

import asyncio
import os
import random
import select
import signal
import tempfile
import time
from hashlib import blake2b
from pathlib import Path
from struct import Struct
from typing import Any

from actors import Mailbox, Ref, System, child
from orchestrator.store.log.connection import connect_inline
from orchestrator.store.log.sqlite_log import RESERVED_BYTES, SqliteLog
from orchestrator.store.protocol import Batch, Change, Get
from orchestrator.store.store import Store

WRITERS = 16
VALUE_BYTES = 2_000
LIFE_SECONDS = 0.1
"""Maximum time from the first acknowledged put to the kill. For one process in five the time counts from its start, so
that most of these are killed during recovery."""
HANG_SECONDS = 60.0
KILL_COUNTS = (10, 20, 50)
"""The number of processes that use the same log in turn, by seed."""
_ACK = Struct("<II")
"""A message to the parent: writer and counter. A pipe writes so few bytes atomically."""
VIOLATED = 0xFFFFFFFF


def expected_value(writer: int, counter: int) -> bytes:
    seed = blake2b(_ACK.pack(writer, counter)).digest()
    return (_ACK.pack(writer, counter) + seed * (VALUE_BYTES // len(seed) + 1))[:VALUE_BYTES]


async def verify_and_write(path: Path, acknowledged: list[int], pipe: int, *, served: bool) -> None:
    """Check the log, then write until killed. Each acknowledged put is reported through ``pipe``."""
    async with System() as system:
        log = SqliteLog(path, reserved_bytes=RESERVED_BYTES, connect=connect_inline) if served else SqliteLog(path)
        store = await system.spawn(child(Store, log, name="store", mailbox=Mailbox(8192), later=8192))
        values = (await store.ask(Get([f"k/{writer}" for writer in range(WRITERS)]), timeout=HANG_SECONDS)).values
        counters = [_ACK.unpack_from(value.parts[0])[1] if value is not None else 0 for value in values]
        for writer, (counter, value) in enumerate(zip(counters, values, strict=True)):
            if counter < acknowledged[writer]:
                raise AssertionError(f"k/{writer}: {acknowledged[writer]} was acknowledged, {counter} is there")
            if value is not None and value.parts[0] != expected_value(writer, counter):
                raise AssertionError(f"k/{writer}: what is there was never written")
        await asyncio.gather(*[_write_forever(store, writer, counters[writer], pipe) for writer in range(WRITERS)])


async def _write_forever(store: Ref[Any], writer: int, counter: int, pipe: int) -> None:
    while True:
        counter += 1
        await store.ask(Batch([Change(f"k/{writer}", (expected_value(writer, counter),))]))
        os.write(pipe, _ACK.pack(writer, counter))


def run_and_kill(path: Path, acknowledged: list[int], seconds: float, *, early: bool, served: bool) -> str:
    """Start a process and kill it after ``seconds``. Adds its acknowledged puts to ``acknowledged``, and returns the
    error that it found, or ""."""
    reading, writing = os.pipe()
    pid = os.fork()
    if pid == 0:
        _run_child(path, acknowledged, writing, served=served)
    os.close(writing)
    deadline, data = time.monotonic() + (seconds if early else HANG_SECONDS), b""
    with os.fdopen(reading, "rb", buffering=0) as source:
        while (remaining := deadline - time.monotonic()) > 0 and select.select([source], [], [], remaining)[0]:
            if not (chunk := source.read(65_536)):
                break
            if not data and not early:
                deadline = time.monotonic() + seconds
            data += chunk
        os.kill(pid, signal.SIGKILL)
        while chunk := source.read(65_536):
            data += chunk
    os.waitpid(pid, 0)
    return _collect_acknowledgements(data, acknowledged)


def _run_child(path: Path, acknowledged: list[int], pipe: int, *, served: bool) -> None:
    """The child process. It reports an error after a message with ``VIOLATED``, and never returns."""
    try:
        asyncio.run(verify_and_write(path, acknowledged, pipe, served=served))
    except BaseException as error:
        os.write(pipe, _ACK.pack(VIOLATED, 0) + repr(error).encode())
    os._exit(1)


def _collect_acknowledgements(data: bytes, acknowledged: list[int]) -> str:
    for position in range(0, len(data) - _ACK.size + 1, _ACK.size):
        writer, counter = _ACK.unpack_from(data, position)
        if writer == VIOLATED:
            return data[position + _ACK.size :].decode(errors="replace")
        acknowledged[writer] = counter
    return ""


def run_seed(seed: int) -> dict[str, int]:
    rng, kills = random.Random(seed), KILL_COUNTS[seed % len(KILL_COUNTS)]
    acknowledged = [0] * WRITERS
    with tempfile.TemporaryDirectory(prefix="podium-kill-") as folder:
        path = Path(folder, "store.db")
        for number in range(kills):
            early, seconds = rng.random() < 0.2, rng.uniform(0, LIFE_SECONDS)
            violation = run_and_kill(path, acknowledged, seconds, early=early, served=seed % 2 == 1)
            assert not violation, f"kill {number}: {violation}"
    assert any(acknowledged), "no put was acknowledged"
    return {"kills": kills, "acknowledged puts": sum(acknowledged)}
