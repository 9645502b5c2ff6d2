"""State of actors that outlives the process.

``Durable`` marks the fields of an actor that are stored, ``fields`` finds them when the first actor of a class is
created, ``saver`` loads and saves those of one instance, ``journal`` commits the changes of all actors together, and
``store`` says what a database must do, as ``sqlite``, ``etcd`` and ``postgres`` do. ``claims`` holds the keys of a
system that shares its database, and ``parent`` leads from a worker process to the store. A system without a store
imports only the first two.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias, TypeVar

T = TypeVar("T")


class DurableMarker:
    """Tells ``Durable[int]`` from ``int`` at run time."""

    def __repr__(self) -> str:
        return "durable"


DURABLE_MARKER: Final = DurableMarker()

Durable: TypeAlias = Annotated[T, DURABLE_MARKER]
"""The annotation of an actor's field that the system's store keeps, as in ``total: Durable[int] = 0``."""
