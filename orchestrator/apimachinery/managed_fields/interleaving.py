"""The element order of a list merged by server-side apply."""

from collections.abc import Callable
from typing import Any


def interleave(
    live: list[tuple[str, Any]],
    applied: list[str],
    merge_element: Callable[[str], Any],
    applied_by_key: dict[str, Any],
) -> list[Any]:
    """Merge two keyed lists in structured-merge-diff's order.

    ``applied`` elements keep their order. An element only in ``live`` comes before the shared element that it preceded.
    ``merge_element`` returns the merged element of a key; ``applied_by_key`` contains the applied elements by key.
    """
    result: list[Any] = []
    live_keys = {key for key, _ in live}
    shared = [key for key in applied if key in live_keys]
    done: set[str] = set()
    live_index = applied_index = shared_index = 0
    while live_index < len(live) or applied_index < len(applied):
        if live_index < len(live):
            key, item = live[live_index]
            if applied_index < len(applied):
                if key == applied[applied_index]:
                    done.add(key)
                    result.append(merge_element(key))
                    live_index, applied_index, shared_index = live_index + 1, applied_index + 1, shared_index + 1
                    continue
                if key in applied_by_key and shared_index < len(shared) and shared[shared_index] != key:
                    live_index += 1
                    continue
            if key not in applied_by_key:
                result.append(item)
                live_index += 1
                continue
            if key in done:
                live_index += 1
        if applied_index < len(applied):
            key = applied[applied_index]
            done.add(key)
            result.append(merge_element(key))
            applied_index += 1
            if shared_index < len(shared) and shared[shared_index] == key:
                shared_index += 1
    return result
