"""Turns the arguments of ``list`` and ``watch`` into a query, and refuses those that cannot mean what they say."""

import re
from collections.abc import Mapping

FOREIGN_OPTIONS = {
    **dict.fromkeys(("all_namespaces", "allNamespaces", "namespaces"), "pass namespace=None for all namespaces"),
    **dict.fromkeys(("label_selector", "labelSelector", "labels"), 'pass selector="app=web", or app="web"'),
    **dict.fromkeys(("field_selector", "fieldSelector", "fields"), "only list selects fields, with fields=..."),
    **dict.fromkeys(("resource_version", "resourceVersion"), "only watch begins at a version, with revision=..."),
    **dict.fromkeys(("limit", "timeout", "timeout_seconds", "watch"), "there is no such option"),
}
"""Options of other clients, which would be taken for labels, each with what to do."""
NAMESPACE = re.compile(r"[a-z0-9-]*")


def build_label_selector(selector: str, labels: Mapping[str, object]) -> str:
    """Raises ``TypeError`` for an option of another client, and for a value that no label has."""
    for name, value in labels.items():
        if name in FOREIGN_OPTIONS:
            raise TypeError(f'{name}: {FOREIGN_OPTIONS[name]}; for a label of this name, pass selector="{name}=..."')
        if value is None or isinstance(value, bool | list | tuple | set | dict):
            raise TypeError(f"{name}: a keyword selects a label, so expected its value as text, found {value!r}")
    return ",".join([*([selector] if selector else []), *(f"{name}={value}" for name, value in labels.items())])


def choose_namespace(namespace: str | None, default: str) -> str | None:
    """None stands for all namespaces. Raises ``ValueError`` for a pattern or a list of names."""
    if namespace is not None and not NAMESPACE.fullmatch(str(namespace)):
        raise ValueError(f"namespace: expected a name, or None for all namespaces, found {namespace!r}")
    return None if namespace is None else namespace or default
