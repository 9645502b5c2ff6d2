"""Answers the reads of many diagnoses from one list of each kind."""

from collections.abc import Iterable
from functools import cached_property

from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.label_indexes import LabelIndex
from orchestrator.apimachinery.selectors import parse_label_selector
from orchestrator.client.kinds import EVENTS, PODS, Kind
from orchestrator.client.view import PartDecoder, View
from orchestrator.diagnostics.indexes import SharedList
from orchestrator.diagnostics.permissions import describe_forbidden_kinds
from orchestrator.diagnostics.search import (
    FORBIDDEN,
    MAX_EVALUATED,
    CheckMissing,
    DryRun,
    ObjectRead,
    ReadAll,
    ReadObject,
    ReadObjects,
    ReadQuery,
    Search,
    ViewedItems,
    ask,
)
from orchestrator.diagnostics.text import WARNINGS_ONLY

MAX_OBJECTS = 50_000
"""The most objects of one kind that a survey reads."""
ALL_PODS = ReadAll(PODS)


class KindIndex:
    """The objects of one kind, by key and by label."""

    def __init__(self, items: Iterable[EncodedObject]) -> None:
        parts = PartDecoder()
        self.views = [View(item, parts) for item in items]
        self.by_name = {(view.namespace, view.name): view for view in self.views}

    @cached_property
    def _label_index(self) -> LabelIndex[int]:
        index: LabelIndex[int] = LabelIndex()
        for position, view in enumerate(self.views):
            index.put(position, view.labels, view.namespace)
        return index

    def select(self, namespace: str, labels: str) -> list[View]:
        positions = self._label_index.select(parse_label_selector(labels), namespace or None)
        return [self.views[position] for position in positions]


class Snapshot:
    """The objects of ``namespace``, or of all namespaces for "". Any other read is made once and remembered."""

    def __init__(self, namespace: str) -> None:
        self.namespace = namespace
        self.indexes: dict[Kind, KindIndex] = {}
        self.forbidden: list[Kind] = []
        self.unread: list[Kind] = []
        """The kinds that have too many objects, or whose list has failed."""
        self.warnings: dict[str, list[Object]] | None = None
        """The Warning Events by the UID of their object; None if they could not be read."""
        self._responses: dict[ReadQuery, object] = {}
        self._evaluated_pods = 0

    def load(self, kinds: Iterable[Kind]) -> Search[None]:
        for kind in kinds:
            if (items := (yield from self._list_items(kind))) is not None:
                self.indexes[kind] = KindIndex(items)

    def load_warnings(self) -> Search[None]:
        if (items := (yield from self._list_items(EVENTS, WARNINGS_ONLY))) is not None:
            self.warnings = {}
            for event in map(EncodedObject.decode, items):
                self.warnings.setdefault(event["involvedObject"].get("uid", ""), []).append(event)

    def list_views(self, kind: Kind) -> list[View]:
        return self.indexes[kind].views if kind in self.indexes else []

    def describe_forbidden_reads(self) -> str:
        """The kinds that diagnoses were forbidden to read, except those in ``forbidden``; "" if there are none."""
        refused = (query for query, response in self._responses.items() if response is FORBIDDEN)
        return describe_forbidden_kinds(
            {query.kind for query in refused if isinstance(query, ObjectRead)} - {*self.forbidden}
        )

    def _list_items(self, kind: Kind, fields: str = "") -> Search[list[EncodedObject] | None]:
        items = yield from ask(
            ReadAll(kind, self.namespace if kind.namespaced else "", fields=fields, limit=MAX_OBJECTS)
        )
        if isinstance(items, list):
            return items
        (self.forbidden if items is FORBIDDEN else self.unread).append(kind)
        return None

    def run[Result](self, search: Search[Result]) -> Search[Result]:
        """Run ``search``, and pass on only the reads that the snapshot cannot answer."""
        response: object = None
        while True:
            try:
                query = search.send(response)
            except StopIteration as end:
                result: Result = end.value
                return result
            response = yield from self._answer(query)

    def _answer(self, query: ReadQuery) -> Search[object]:
        if isinstance(query, DryRun):
            return (yield query)
        if query == ALL_PODS and self._evaluated_pods > MAX_EVALUATED:
            return None  # Each run of the scheduler's filters reads all pods. Further diagnoses quote the scheduler.
        response = yield from self._read(query)
        if query == ALL_PODS:
            self._evaluated_pods += len(response) if isinstance(response, list) else 0
        return response

    def _read(self, query: ReadQuery) -> Search[object]:
        if isinstance(query, ReadObjects) and query.kind == EVENTS and not self._covers(EVENTS, query.namespace):
            return []  # The Events of nodes are in the default namespace, which is not the subject.
        if isinstance(query, ObjectRead) and self._covers(query.kind, query.namespace):
            fields, index = getattr(query, "fields", ""), self.indexes.get(query.kind)
            if index is not None and not fields:
                if isinstance(query, ReadObject):  # Decoded objects would stay, and make collections long.
                    return _read_index(index, query)
                if query not in self._responses:
                    self._responses[query] = _read_index(index, query)
                return self._responses[query]
            if fields.startswith(WARNINGS_ONLY) and self.warnings is not None:
                return self.warnings.get(fields.partition("involvedObject.uid=")[2], [])
        if query not in self._responses:
            self._responses[query] = yield query
        return self._responses[query]

    def _covers(self, kind: Kind, namespace: str) -> bool:
        return not kind.namespaced or self.namespace in ("", namespace)


def _read_index(index: KindIndex, query: ObjectRead) -> object:
    namespace = query.namespace if query.kind.namespaced else ""
    if isinstance(query, CheckMissing):
        return (namespace, query.name) not in index.by_name
    if isinstance(query, ReadObject):
        view = index.by_name.get((namespace, query.name))
        return None if view is None else view.object
    views = index.select(namespace, query.labels)
    if isinstance(query, ReadObjects):
        return SharedList(view.object for view in views)
    return ViewedItems(views) if len(views) <= query.limit else None
