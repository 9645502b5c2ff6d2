"""Selects the default roles, bindings and rules that exist with a set of feature gates."""

from collections.abc import Iterable, Set

from orchestrator.apimachinery.encoded import Object


def select_gated_items(items: Iterable[Object], gates: Set[str]) -> list[Object]:
    """The objects or rules of ``default_roles.json`` whose gates are on, without their notes about gates."""
    selected = []
    for item in items:
        if set(item.get("gates", ())) <= gates:
            fields = {key: value for key, value in item.items() if key not in ("gates", "gated_urls")}
            if "rules" in item:
                fields["rules"] = select_gated_items(item["rules"], gates)
            if needed := item.get("gated_urls"):
                fields["nonResourceURLs"] = [
                    url for url in item["nonResourceURLs"] if set(needed.get(url, ())) <= gates
                ]
            selected.append(fields)
    return selected
