"""Which pods belong together for default spreading: those that the same Services or workload select (KEP-1258)."""

from __future__ import annotations

from collections.abc import Callable

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import Owner
from orchestrator.scheduler.constraints.terms import Labels

OwnerSelector = Callable[[str, Owner], Object | None]
"""(namespace, owner) -> the workload's label selector; None if there is no such workload."""

LabelPair = tuple[str, str]


class SiblingIndex:
    """Selectors of Services, indexed by one of their label pairs: a pod is compared with only a few of them."""

    def __init__(self, owner_selector: OwnerSelector) -> None:
        self._owner_selector = owner_selector
        self._services: dict[str, dict[str, str]] = {}
        self._by_pair: dict[tuple[str, LabelPair], dict[str, None]] = {}

    def set_service(self, key: str, selector: dict[str, str] | None) -> None:
        """Record the selector of the Service ``key`` (namespace/name). A ``selector`` that is None or empty removes the
        Service."""
        before = self._services.pop(key, None)
        if before:
            self._by_pair[self._index_key(key, before)].pop(key, None)
        if selector:
            self._services[key] = selector
            self._by_pair.setdefault(self._index_key(key, selector), {})[key] = None

    def _index_key(self, key: str, selector: dict[str, str]) -> tuple[str, LabelPair]:
        return key.partition("/")[0], min(selector.items())

    def build_selector(self, namespace: str, labels: Labels, owner: Owner | None) -> Object | None:
        """A selector for the pod and its siblings; None if no Service or workload selects the pod."""
        pairs: dict[str, str] = {}
        for pair in labels.items():
            for key in self._by_pair.get((namespace, pair), ()):
                service = self._services[key]
                if all(labels.get(name) == value for name, value in service.items()):
                    pairs.update(service)
        owner_selector = self._owner_selector(namespace, owner) if owner is not None else None
        if owner_selector is not None:
            pairs.update(owner_selector.get("matchLabels") or {})
        expressions = (owner_selector or {}).get("matchExpressions") or []
        if not pairs and not expressions:
            return None
        return {"matchLabels": pairs, **({"matchExpressions": expressions} if expressions else {})}
