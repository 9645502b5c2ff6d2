"""Indexes over listed objects. A survey builds each index once, and shares it between its diagnoses."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.label_indexes import SelectorIndex
from orchestrator.apimachinery.selectors import from_label_selector


class SharedList[Item](list[Item]):
    """A response that many diagnoses of a survey receive. It must not be modified."""

    def __init__(self, items: Iterable[Item]) -> None:
        super().__init__(items)
        self.results: dict[object, Any] = {}


def compute_once[Result](function: Callable[..., Result], items: Sequence[object], *arguments: object) -> Result:
    """Return ``function(items, *arguments)``, such as an index. A ``SharedList`` keeps the result for later calls."""
    results = items.results if isinstance(items, SharedList) else {}
    if (function, arguments) not in results:
        results[function, arguments] = function(items, *arguments)
    result: Result = results[function, arguments]
    return result


def group_by_keys(objects: Iterable[Object], list_keys: Callable[[Object], Iterable[str]]) -> dict[str, list[Object]]:
    groups: dict[str, list[Object]] = {}
    for obj in objects:
        for key in dict.fromkeys(list_keys(obj)):
            groups.setdefault(key, []).append(obj)
    return groups


def find_selecting(objects: Sequence[Object], field: str, label_sets: Iterable[Mapping[str, str]]) -> list[Object]:
    """The objects whose selector ``spec.<field>`` is absent or matches one of the label sets, in their order."""
    index = compute_once(_index_selectors, objects, field)
    positions = {position for labels in label_sets for position in index.find_selecting(labels)}
    return [objects[position] for position in sorted(positions)]


def _index_selectors(objects: Sequence[Object], field: str) -> SelectorIndex[int]:
    index: SelectorIndex[int] = SelectorIndex()
    for position, obj in enumerate(objects):
        index.put(position, from_label_selector(obj["spec"].get(field) or {}))
    return index
