"""Measures how much memory each actor holds: every object that it can reach, counted once.

The search follows an actor's fields, its mailbox, its tasks and everything these refer to. It stops at other actors,
classes, modules and code. An object that several actors reach is counted for the first in this order: store, API
server, informers, all others. The bytes of a pod are one such object. So the sum is what all actors hold together.
Supervisors are left out, because their child specifications refer to everything.

Sizes are those of ``sys.getsizeof``, rounded up to the 16 bytes of the allocator. The difference to the resident memory
is the interpreter, code, memory of C libraries and free memory.
"""

from __future__ import annotations

import gc
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType
from typing import Any

import msgspec

from actors import Actor, Ref, System
from actors.cell import Cell
from actors.overseer import Overseer

ALIGNMENT_BYTES = 16
"""The block size of Python's allocator."""
_ATOMS = (int, float, str, bytes, bool, type(None))
_BORDERS = (type, ModuleType, CodeType, BuiltinFunctionType, System, Ref, Cell, Actor)
"""The search stops at objects of these types: all actors share them, or they belong to another actor."""

FIRST = ("Store", "ApiServer", "Informer")
"""The actor classes to which an object is attributed first if several actors reach it."""

Held = dict[str, tuple[int, int]]
"""Bytes and number of objects for each class of actor."""


def census(system: System) -> Held:
    """What the actors of ``system`` hold now. Stops the process for about 1 µs an object."""
    gc.collect()
    seen: set[int] = {id(system.loop), id(system.cells)}
    sizes: Counter[str] = Counter()
    counts: Counter[str] = Counter()
    for cell in sorted(system.cells.values(), key=_rank):
        if isinstance(cell.actor, Overseer):
            continue
        kind = type(cell.actor).__name__
        size, count = reach(roots(cell), seen)
        sizes[kind] += size
        counts[kind] += count
    return {kind: (size, counts[kind]) for kind, size in sizes.most_common()}


def _rank(cell: Cell) -> int:
    kind = type(cell.actor).__name__
    return FIRST.index(kind) if kind in FIRST else len(FIRST)


def roots(cell: Cell) -> Iterator[Any]:
    yield from _inside(cell.actor)
    for name in ("box", "timers", "links", "watchers", "tasks", "stash"):
        yield getattr(cell, name)


def reach(roots: Iterable[Any], seen: set[int]) -> tuple[int, int]:
    """Size and number of the objects reachable from ``roots`` that are not in ``seen``. Adds them to ``seen``."""
    size = count = 0
    waiting = list(roots)
    while waiting:
        held = waiting.pop()
        if id(held) in seen or isinstance(held, _BORDERS):
            continue
        seen.add(id(held))
        count += 1
        size += weight(held)
        if not isinstance(held, _ATOMS):
            waiting.extend(_inside(held))
    return size, count


def weight(held: Any) -> int:
    return -(-sys.getsizeof(held) // ALIGNMENT_BYTES) * ALIGNMENT_BYTES


def _inside(held: Any) -> Iterable[Any]:
    if isinstance(held, FunctionType):
        return held.__closure__ or ()
    if isinstance(held, msgspec.Struct):  # gc.get_referents finds nothing in a Struct without a GC header
        return [getattr(held, name, None) for name in held.__struct_fields__]
    return gc.get_referents(held)
