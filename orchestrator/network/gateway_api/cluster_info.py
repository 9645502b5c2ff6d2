"""The other objects that listeners and routes depend on, such as Services, Secrets and ReferenceGrants. Pure."""

from collections.abc import Callable, Collection, Iterable, Mapping
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object

GROUP = "gateway.networking.k8s.io"


class ObjectReference(NamedTuple):
    """An object that another one names. ``group`` "" is the core group."""

    group: str
    kind: str
    namespace: str
    name: str


def parse_reference(source: Object, namespace: str, kind: str) -> ObjectReference:
    """Parse an object reference in a spec. ``kind`` and ``namespace`` are the defaults for omitted fields."""
    return ObjectReference(
        source.get("group") or "", source.get("kind") or kind, source.get("namespace") or namespace, source["name"]
    )


class ReferenceGrants:
    """The ReferenceGrants of the cluster. ``list_specs`` returns the specs of the grants in a namespace."""

    def __init__(self, list_specs: Callable[[str], Iterable[Object]]) -> None:
        self._list_specs = list_specs

    def allows(self, kind: str, namespace: str, to: ObjectReference) -> bool:
        """Whether a Gateway or route (``kind``) of ``namespace`` may refer to ``to``."""
        if namespace == to.namespace:
            return True
        return any(
            any(
                (source["group"], source["kind"], source["namespace"]) == (GROUP, kind, namespace)
                for source in spec.get("from") or ()
            )
            and any(
                ((target.get("group") or ""), target["kind"]) == (to.group, to.kind)
                and target.get("name") in (None, "", to.name)
                for target in spec.get("to") or ()
            )
            for spec in self._list_specs(to.namespace)
        )


class ClusterInfo(NamedTuple):
    grants: ReferenceGrants
    service: Callable[[str, str], Object | None]
    """Finds a Service by its namespace and name."""
    secret: Callable[[str, str], str]
    """Says what is wrong with the certificate in a Secret; "" if nothing is."""
    labels: Callable[[str], Mapping[str, str]]
    """The labels of a namespace."""
    kinds: Collection[str] = ("HTTPRoute",)
    """The route kinds whose CRDs are installed."""
