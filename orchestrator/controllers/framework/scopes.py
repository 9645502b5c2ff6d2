"""The ``namespace`` and ``labels`` of a ``Controller`` class, which limit its caches and the permissions it needs."""

from collections.abc import Iterable, Mapping

import msgspec

from orchestrator.apimachinery.selectors import SelectorError, parse_label_selector
from orchestrator.callbacks import describe_value
from orchestrator.client.cache import EVERYTHING, Scope
from orchestrator.client.kinds import Kind, parse_kind

ByKind = Mapping[str, str] | Mapping[Kind, str]


class Scopes(msgspec.Struct, frozen=True):
    """The mappings are by the label of a kind."""

    namespace: str = ""
    """The namespace of the kinds that ``namespaces`` does not have."""
    namespaces: Mapping[str, str] = {}
    labels: Mapping[str, str] = {}

    def override(self, controller: str, namespace: str | ByKind | None, labels: ByKind | None) -> Scopes:
        """The scopes of a subclass with these class keywords. Raises ``TypeError`` and ``ValueError``."""
        scopes = self
        if isinstance(namespace, str):
            scopes = Scopes(namespace, {}, self.labels)
        elif namespace is not None:
            scopes = Scopes("", _index_by_label(f"{controller}: namespace", namespace), self.labels)
        if namespace == "" or "" in scopes.namespaces.values():
            raise ValueError(f"{controller}: namespace: expected the name of a namespace, found ''")
        if labels is not None:
            scopes = msgspec.structs.replace(scopes, labels=_index_by_label(f"{controller}: labels", labels))
        for label, selector in scopes.labels.items():
            try:
                parse_label_selector(selector)
            except SelectorError as error:
                raise ValueError(f"{controller}: labels of {label}: {error}") from None
        return scopes

    def resolve(self, controller: str, kinds: Iterable[Kind]) -> dict[str, Scope]:
        """The scope of each of ``kinds`` that has limits. Raises ``TypeError`` for a limit of any other kind."""
        scopes = {
            kind.label: Scope(
                self.namespaces.get(kind.label, self.namespace) if kind.namespaced else "",
                self.labels.get(kind.label, ""),
            )
            for kind in kinds
        }
        if unknown := sorted({*self.namespaces, *self.labels} - scopes.keys()):
            raise TypeError(f"{controller} limits {', '.join(unknown)}, but watches only {', '.join(scopes)}")
        return {label: scope for label, scope in scopes.items() if scope != EVERYTHING}


def _index_by_label(where: str, values: object) -> dict[str, str]:
    if not isinstance(values, Mapping) or not all(isinstance(value, str) for value in values.values()):
        raise TypeError(f"{where}: expected a dict with text for each kind, found {describe_value(values)}")
    return {(kind if isinstance(kind, Kind) else parse_kind(kind)).label: value for kind, value in values.items()}
