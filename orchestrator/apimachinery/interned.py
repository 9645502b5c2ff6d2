"""Interning of encoded object parts, so that store, API server, informers and kubelets of a process share equal bytes.

Decoding a message creates new bytes objects. Code that keeps a part for long replaces it with an equal, recent one.
"""

from collections.abc import Sequence

from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache

MIN_BYTES = 64
"""The minimum size of an encoded part that is interned. For shorter parts the lookup costs more than it saves."""
MAX_LABELS = 16_384
"""The maximum number of cached label sets: enough for all pod templates in use."""
MAX_PARTS = 16_384
"""The number of cached parts, about 1 KB each; the cache is cleared when the process is idle. It must hold the nodes or
pods that change at once: with half as many, informers miss 40 % of the statuses while 5,000 nodes start."""

MAX_REVISIONS = 4096
"""The number of revisions in each generation of ``_RecentRevisions``. At 10,000 revisions a second, a reader that is
half a second behind still finds its revision. The generations keep about ``MAX_PARTS`` parts alive."""
MAX_GENERATION_BYTES = MAX_REVISIONS * PART_BYTES


@bounded_cache(MAX_PARTS, PART_BYTES // 2)
def lookup_cached_part(part: bytes) -> bytes:
    """An equal bytes object seen recently, else ``part`` itself. For parts of at least ``MIN_BYTES``."""
    return part


def clear_intern_caches() -> None:
    """Clear the caches, after a cluster in this process has ended or while the process is idle. They refill on use."""
    lookup_cached_part.cache_clear()
    _recent.clear()


class _RecentRevisions:
    """The interned parts of recent revisions, in two generations.

    The second reader of a revision looks up an integer instead of hashing three parts of about 1 KB. ``find`` still
    compares the parts, because the clusters of one process use the same revision numbers.
    """

    __slots__ = ("_bytes", "_old", "_young")

    def __init__(self) -> None:
        self._young: dict[int, tuple[bytes, ...]] = {}
        self._old: dict[int, tuple[bytes, ...]] = {}
        self._bytes = 0

    def find(self, revision: int, parts: tuple[bytes, ...]) -> tuple[bytes, ...] | None:
        stored_parts = self._young.get(revision) or self._old.get(revision)
        return stored_parts if stored_parts == parts else None

    def store(self, revision: int, parts: tuple[bytes, ...]) -> None:
        if len(self._young) >= MAX_REVISIONS or self._bytes >= MAX_GENERATION_BYTES:
            self._old, self._young, self._bytes = self._young, {}, 0
        self._bytes += sum(map(len, parts))
        self._young[revision] = parts

    def clear(self) -> None:
        self._old, self._young, self._bytes = {}, {}, 0


_recent = _RecentRevisions()


def intern_revision(revision: int, parts: tuple[bytes, ...], before: Sequence[bytes] = ()) -> tuple[bytes, ...]:
    """Intern each part of an object at ``revision``. ``before``: its parts at the previous revision, most of them equal
    and then reused without a lookup."""
    shared_parts = _recent.find(revision, parts)
    if shared_parts is None:
        previous_parts = before or (b"",) * len(parts)
        pairs = zip(previous_parts, parts, strict=True)
        shared_parts = tuple(
            [old if old == part else part if len(part) < MIN_BYTES else lookup_cached_part(part) for old, part in pairs]
        )
        _recent.store(revision, shared_parts)
    return shared_parts


@bounded_cache(MAX_LABELS)
def _build_shared_labels(*names_and_values: str) -> dict[str, str]:
    half = len(names_and_values) // 2
    return dict(zip(names_and_values[:half], names_and_values[half:], strict=True))


def intern_labels(labels: dict[str, str]) -> dict[str, str]:
    """One shared, read-only dict for equal labels."""
    return _build_shared_labels(*labels, *labels.values())
