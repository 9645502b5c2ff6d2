"""Links between instances that end together. A link is symmetric and is removed when either instance ends."""

from typing import Protocol

from actors.exit import LINKED, Exit


class Linked(Protocol):
    """The part of an actor's ``Cell`` that links use."""

    path: str
    links: dict[Linked, None] | None

    def end(self, exit_: Exit) -> None: ...


def link(first: Linked, second: Linked) -> None:
    """Link two actors. Repeated links count once; linking an actor to itself has no effect."""
    if first is second:
        return
    for cell, peer in ((first, second), (second, first)):
        if cell.links is None:
            cell.links = {}
        cell.links[peer] = None


def unlink(first: Linked, second: Linked) -> None:
    for cell, peer in ((first, second), (second, first)):
        if cell.links is not None:
            cell.links.pop(peer, None)


def propagate_exit(cell: Linked, exit_: Exit) -> None:
    """Remove the links of an instance that ended; after an abnormal end, end the linked instances too."""
    linked, cell.links = cell.links, None
    for peer in linked or ():
        if peer.links is not None:
            peer.links.pop(cell, None)
        if exit_.abnormal:
            peer.end(Exit(LINKED, f"it is linked to {cell.path}, which ended: {exit_.reason} {exit_.error}".rstrip()))
