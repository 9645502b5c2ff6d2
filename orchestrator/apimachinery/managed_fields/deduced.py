"""The layout of values without a schema, such as preserved unknown fields (structured-merge-diff's deduced type)."""

from typing import Any

from orchestrator.apimachinery.managed_fields.field_sets import MEMBER, FieldSet
from orchestrator.apimachinery.managed_fields.leaf import ABSENT, Layout, remove_node


class DeducedLayout(Layout):
    """Merges maps key by key and treats every other value as a leaf."""

    __slots__ = ()

    def all_fields(self, value: Any) -> FieldSet:
        if not isinstance(value, dict) or not value:
            return MEMBER
        return {".": MEMBER, **{f"f:{name}": self.all_fields(item) for name, item in value.items()}}

    def owned_fields(self, value: Any, path: str | None) -> FieldSet:
        if not isinstance(value, dict):
            return MEMBER
        return {f"f:{name}": self.all_fields(item) for name, item in value.items()}

    def compare(self, old: Any, new: Any) -> tuple[FieldSet | None, FieldSet | None]:
        if not isinstance(old, dict | None) or not isinstance(new, dict | None) or not (old or new):
            removed_children = self.owned_fields(old, None)  # The children of a map go with the map.
            return self.all_fields(new), removed_children or None
        old, new = old or {}, new or {}
        changed: FieldSet = {}
        removed: FieldSet = {}
        for name, item in new.items():
            if name not in old:
                changed[f"f:{name}"] = self.all_fields(item)
            elif old[name] != item:
                child_changed, child_removed = self.compare(old[name], item)
                if child_changed is not None:
                    changed[f"f:{name}"] = child_changed
                if child_removed is not None:
                    removed[f"f:{name}"] = child_removed
        removed.update({f"f:{name}": self.all_fields(item) for name, item in old.items() if name not in new})
        return changed or None, removed or None

    def merge(self, live: Any, applied: Any) -> Any:
        if applied is None and live and isinstance(live, dict):
            return live  # null changes nothing in a map that is merged, unless it is empty
        if not isinstance(live, dict) or not isinstance(applied, dict):
            return applied
        return {**live, **{name: self.merge(live.get(name), item) for name, item in applied.items()}}

    def remove(self, value: Any, fields: FieldSet) -> Any:
        if not isinstance(value, dict):
            return value
        result: dict[str, Any] = {}
        for name, item in value.items():
            node = fields.get(f"f:{name}")
            rest = item if node is None else remove_node(self, item, node)
            if rest is not ABSENT:
                result[name] = rest
        return result or None


DEDUCED = DeducedLayout()
