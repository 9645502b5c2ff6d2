"""Which pods belong together for default spreading: those that the same Services or workload select (KEP-1258)."""

from collections.abc import Callable

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.label_indexes import SelectorIndex
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.client.view import Owner
from orchestrator.scheduler.constraints.terms import Labels

OwnerSelector = Callable[[str, Owner], Object | None]
"""(namespace, owner) -> the workload's label selector; None if there is no such workload."""


class SiblingIndex:
    """The selectors of Services and workloads."""

    def __init__(self, owner_selector: OwnerSelector) -> None:
        self._owner_selector = owner_selector
        self._services: dict[str, dict[str, str]] = {}
        self._selectors: SelectorIndex[str] = SelectorIndex()

    def set_service(self, key: str, selector: dict[str, str] | None) -> None:
        """Record the selector of the Service ``key`` (namespace/name). A ``selector`` that is None or empty removes the
        Service."""
        if not selector:
            self._selectors.discard(key)
            self._services.pop(key, None)
        elif selector != self._services.get(key):
            self._selectors.put(key, from_label_selector({"matchLabels": selector}), key.partition("/")[0])
            self._services[key] = selector

    def build_selector(self, namespace: str, labels: Labels, owner: Owner | None) -> Object | None:
        """A selector for the pod and its siblings; None if no Service or workload selects the pod."""
        pairs: dict[str, str] = {}
        for key in self._selectors.find_selecting(labels, namespace) if self._services else ():
            pairs.update(self._services[key])
        owner_selector = self._owner_selector(namespace, owner) if owner is not None else None
        if owner_selector is not None:
            pairs.update(owner_selector.get("matchLabels") or {})
        expressions = (owner_selector or {}).get("matchExpressions") or []
        if not pairs and not expressions:
            return None
        return {"matchLabels": pairs, **({"matchExpressions": expressions} if expressions else {})}
