"""Measures how much memory each actor holds: every object that it can reach, counted once.

The search follows an actor's fields, its mailbox, its tasks and everything these refer to. It stops at other actors,
classes, modules and code. An object that several actors reach is counted for the first in this order: store, API
server, informers, all others. The bytes of a pod are one such object. So the sum is what all actors hold together.
Supervisors are left out, because their child specifications refer to everything.

Sizes are those of ``sys.getsizeof``, rounded up to the 16 bytes of the allocator. The difference to the resident memory
is the interpreter, code, memory of C libraries and free memory.
"""

import gc
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType
from typing import Any

import msgspec

from actors import Actor, Ref, System
from actors._core.cell import Cell
from actors.instances import SupervisorActor

ALIGNMENT_BYTES = 16
"""The block size of Python's allocator."""
_LEAF_TYPES = (int, float, str, bytes, bool, type(None))
_BOUNDARY_TYPES = (type, ModuleType, CodeType, BuiltinFunctionType, System, Ref, Cell, Actor)
"""The search stops at objects of these types: all actors share them, or they belong to another actor."""

PRIORITY_ACTOR_CLASSES = ("Store", "ApiServer", "Informer")
"""The actor classes to which an object is attributed first if several actors reach it."""

MemoryByActorClass = dict[str, tuple[int, int]]
"""Bytes and number of objects for each class of actor."""


def measure_actor_memory(system: System) -> MemoryByActorClass:
    """What the actors of ``system`` hold now. Stops the process for about 1 µs an object."""
    gc.collect()
    seen: set[int] = {id(system.loop), id(system.cells)}
    sizes: Counter[str] = Counter()
    counts: Counter[str] = Counter()
    for cell in sorted(system.cells.values(), key=_get_attribution_rank):
        if isinstance(cell.actor, SupervisorActor):
            continue
        kind = type(cell.actor).__name__
        size, count = measure_reachable(iter_actor_roots(cell), seen)
        sizes[kind] += size
        counts[kind] += count
    return {kind: (size, counts[kind]) for kind, size in sizes.most_common()}


def _get_attribution_rank(cell: Cell) -> int:
    kind = type(cell.actor).__name__
    return PRIORITY_ACTOR_CLASSES.index(kind) if kind in PRIORITY_ACTOR_CLASSES else len(PRIORITY_ACTOR_CLASSES)


def iter_actor_roots(cell: Cell) -> Iterator[Any]:
    yield from _get_referents(cell.actor)
    for name in ("box", "timers", "links", "watchers", "tasks", "stash"):
        yield getattr(cell, name)


def measure_reachable(roots: Iterable[Any], seen: set[int]) -> tuple[int, int]:
    """Size and number of the objects reachable from ``roots`` that are not in ``seen``. Adds them to ``seen``."""
    size = count = 0
    waiting = list(roots)
    while waiting:
        obj = waiting.pop()
        if id(obj) in seen or isinstance(obj, _BOUNDARY_TYPES):
            continue
        seen.add(id(obj))
        count += 1
        size += get_allocated_size(obj)
        if not isinstance(obj, _LEAF_TYPES):
            waiting.extend(_get_referents(obj))
    return size, count


def get_allocated_size(obj: Any) -> int:
    return -(-sys.getsizeof(obj) // ALIGNMENT_BYTES) * ALIGNMENT_BYTES


def _get_referents(obj: Any) -> Iterable[Any]:
    if isinstance(obj, FunctionType):
        return obj.__closure__ or ()
    if isinstance(obj, msgspec.Struct):  # gc.get_referents finds nothing in a Struct without a GC header
        return [getattr(obj, name, None) for name in obj.__struct_fields__]
    return gc.get_referents(obj)
