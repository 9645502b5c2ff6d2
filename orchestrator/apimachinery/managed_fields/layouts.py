"""Compiled types for server-side apply: they list a value's fields, compare two values and merge them.

Each type is compiled once, to a ``Layout``. Whether an absent field equals its zero value follows Go's JSON encoding of
the Kubernetes types: non-pointer structs and fields without ``omitempty`` are always present.
"""

from typing import Any

import msgspec

from orchestrator.apimachinery.managed_fields.deduced import DEDUCED
from orchestrator.apimachinery.managed_fields.field_sets import MEMBER, FieldSet, format_path
from orchestrator.apimachinery.managed_fields.interleaving import interleave
from orchestrator.apimachinery.managed_fields.leaf import ABSENT, LEAF, Layout, LayoutError, remove_node
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.shapes import OMIT_EMPTY, POINTER, FieldShape, Shape

MAX_FLAT = 64
"""Maximum number of cached field sets per layout. A type needs only a few; a map could have any number."""
_CONTAINERS = frozenset((dict, list))
_ZEROS: dict[str, Any] = {"string": "", "boolean": False, "int32": 0, "int64": 0, "number": 0}
_encode_json = msgspec.json.Encoder(order="sorted").encode


def _handle_type_mismatch(value: Any, path: str | None, expected: str) -> FieldSet:
    """Handle a value of the wrong type: raise ``LayoutError``, or treat it as a leaf if ``path`` is None."""
    if path is None:
        return MEMBER
    raise LayoutError(f"{path}: expected {expected}, got &{{{value}}}")


class ChildField:
    """A field of an object: the layout of its type, and the value that equals its absence."""

    __slots__ = ("absent", "key", "layout", "struct")

    def __init__(self, key: str, layout: Layout, absent: Any = ABSENT, struct: bool = True) -> None:
        self.key = key
        self.layout = layout
        self.absent = absent
        self.struct = struct
        """True for a declared field of a type, False for a key of a map."""


class MapLayout(Layout):
    """The layout of an object or map that is merged key by key."""

    __slots__ = ("_children", "_flat", "_shape", "_typed")

    def __init__(self, shape: Shape, typed: bool) -> None:
        self._shape = shape
        self._typed = typed
        self._children: dict[str, ChildField | None] = {}
        self._flat: dict[tuple[str, ...], FieldSet] = {}
        # Cached field sets by field names, for values without nested containers, such as conditions and references.

    def get_child(self, name: str) -> ChildField | None:
        """The child of this name, or None if the type does not declare it."""
        try:
            return self._children[name]
        except KeyError:
            child = self._build_child(name)
            if name in self._shape.fields:  # Users choose all other names.
                self._children[name] = child
            return child

    def _build_child(self, name: str) -> ChildField | None:
        shape = self._shape
        if shape.kind == "map":
            return ChildField(f"f:{name}", get_layout(shape.items, self._typed), struct=False)
        field = shape.fields.get(name)
        if field is None:
            if allows_unknown_fields(shape):
                return ChildField(f"f:{name}", DEDUCED, struct=False)
            return ChildField(f"f:{name}", get_layout(shape.items, self._typed), struct=False) if shape.items else None
        return ChildField(f"f:{name}", get_layout(field.type, self._typed), self._get_absent_value(name, field))

    def _get_absent_value(self, name: str, field: FieldShape) -> Any:
        """The value of an unset field in Go's JSON encoding, or ``ABSENT`` if it is omitted."""
        if not self._typed:
            return ABSENT
        kind, flags = field.type.kind, field.flags
        if kind == "object" and not flags & POINTER:
            return {}
        if kind in ("time", "micro_time") and not flags & POINTER:
            return ABSENT if name == "creationTimestamp" else None  # Only this time has the tag ``omitzero``.
        if flags & OMIT_EMPTY:
            return ABSENT
        return None if flags & POINTER else _ZEROS.get(kind)

    def all_fields(self, value: Any) -> FieldSet:
        if not value or value.__class__ is not dict:
            return MEMBER
        if not _CONTAINERS.isdisjoint(map(type, value.values())):
            return self._collect_all_fields(value)
        names = tuple(value)
        cached = self._flat.get(names)
        if cached is None:
            cached = self._collect_all_fields(value)
            if len(self._flat) < MAX_FLAT:
                self._flat[names] = cached
        return cached

    def _collect_all_fields(self, value: Any) -> FieldSet:
        result: FieldSet = {".": MEMBER}
        children = self._children
        for name, item in value.items():
            child = children.get(name) or self.get_child(name)
            if child is not None:
                result[child.key] = child.layout.all_fields(item) if item.__class__ in _CONTAINERS else MEMBER
        return result

    def owned_fields(self, value: Any, path: str | None) -> FieldSet:
        result: FieldSet = {}
        if value and not isinstance(value, dict):
            return _handle_type_mismatch(value, path, "map")
        for name, item in (value or {}).items():
            child = self._children.get(name) or self.get_child(name)
            if child is None:
                if path is None:
                    continue
                raise LayoutError(f"{path}.{name}: field not declared in schema")
            if child.layout is LEAF:
                result[child.key] = MEMBER
                continue
            fields = MEMBER
            if isinstance(item, list) or item:
                fields = child.layout.owned_fields(item, None if path is None else f"{path}.{name}")
            if (
                not fields
                and child.struct
                and isinstance(child.layout, (MapLayout, ListLayout))
                and item not in (None, {})
            ):
                continue
            result[child.key] = {".": MEMBER, **fields} if fields and not child.struct else fields
        return result

    def compare(self, old: Any, new: Any) -> tuple[FieldSet | None, FieldSet | None]:
        if not old and not new:
            return MEMBER, None
        changed: FieldSet = {}
        removed: FieldSet = {}
        old, new = old or {}, new or {}
        if old.__class__ is not dict or new.__class__ is not dict:
            return MEMBER, None  # A custom object has the wrong type here; validation refuses it.
        children = self._children
        for name, item in new.items():
            old_item = old.get(name, ABSENT)
            if old_item is item or old_item == item:
                continue
            if item and (child := children.get(name)) is not None and child.layout is LEAF:
                changed[child.key] = MEMBER
            else:
                self._compare_child(name, old_item, item, changed, removed)
        if not new.keys() >= old.keys():
            for name in [name for name in old if name not in new]:
                self._compare_child(name, old[name], ABSENT, changed, removed)
        return changed or None, removed or None

    def _compare_child(self, name: str, old: Any, new: Any, changed: FieldSet, removed: FieldSet) -> None:
        child = self._children.get(name) or self.get_child(name)
        if child is None:
            return
        if old is ABSENT:
            old = child.absent
        if new is ABSENT:
            new = child.absent
        if self._typed and old is None and new is ABSENT:
            return
        if old is ABSENT:
            changed[child.key] = child.layout.all_fields(new) if new.__class__ in _CONTAINERS else MEMBER
        elif new is ABSENT:
            removed[child.key] = child.layout.all_fields(old) if isinstance(old, (dict, list)) else MEMBER
        elif old != new:
            child_changed, child_removed = child.layout.compare(old, new)
            if child_changed is not None:
                changed[child.key] = child_changed
            if child_removed is not None:
                removed[child.key] = child_removed

    def merge(self, live: Any, applied: Any) -> Any:
        if not isinstance(live, dict) or not isinstance(applied, dict):
            return applied
        result = dict(live)
        for name, item in applied.items():
            if item.__class__ is str:
                result[name] = item
                continue
            child = self.get_child(name)
            if (
                item is None
                and live.get(name)
                and child is not None
                and isinstance(child.layout, (MapLayout, ListLayout))
            ):
                continue  # null changes nothing in a map or list that is merged, unless it is empty
            if child is None or name not in live or (item is None and child.layout is not DEDUCED):
                result[name] = item
            else:
                result[name] = child.layout.merge(live[name], item)
        return result

    def remove(self, value: Any, fields: FieldSet) -> Any:
        if not isinstance(value, dict):
            return value
        result = dict(value)
        for name, item in value.items():
            child = self.get_child(name)
            node = fields.get(child.key) if child is not None else None
            if child is None or node is None:
                continue
            rest = remove_node(child.layout, item, node)
            if rest is ABSENT:
                del result[name]
            else:
                result[name] = rest
        return result or None

    def add_declared_parents(self, fields: FieldSet) -> FieldSet:
        result: FieldSet = {}
        for key, node in fields.items():
            child = self.get_child(key[2:]) if key.startswith("f:") else None
            result[key] = node if child is None or not node else _add_declared_members(child, node)
        return result


class LeafMapLayout(MapLayout):
    """The layout of a map whose values are leaves, such as labels. Its keys alone determine its fields."""

    __slots__ = ()

    def all_fields(self, value: Any) -> FieldSet:
        fields = self.owned_fields(value, None)
        return {".": MEMBER, **fields} if fields else MEMBER

    def owned_fields(self, value: Any, path: str | None) -> FieldSet:
        if value and not isinstance(value, dict):
            return _handle_type_mismatch(value, path, "map")
        return {f"f:{name}": MEMBER for name in value or ()}


def _add_declared_members(child: ChildField, node: FieldSet) -> FieldSet:
    inner = child.layout.add_declared_parents(node)
    return {".": MEMBER, **inner} if child.struct and "." not in inner else inner


class _DuplicateElements(list[Any]):
    """The elements of a list that share one key. They are owned, compared and replaced as a whole."""

    __slots__ = ()


class ListLayout(Layout):
    """The layout of a list that is merged by element: elements are identified by key fields or, in a set, by value."""

    __slots__ = ("_defaults", "_items", "_keys", "_prefix", "_shape", "_single_key", "_typed")

    def __init__(self, shape: Shape, typed: bool) -> None:
        self._shape = shape
        self._typed = typed
        self._items: Layout | None = None
        keys = shape.list_map_keys if shape.list_type == "map" else ()
        self._keys = tuple(sorted(keys))
        fields = shape.items.fields if shape.items is not None and keys else {}
        self._single_key = self._keys[0] if len(self._keys) == 1 else ""
        self._prefix = f'k:{{"{self._single_key}":'
        self._defaults = {key: _get_key_default(fields[key], typed) for key in keys if key in fields}

    @property
    def items(self) -> Layout:
        if self._items is None:
            self._items = get_layout(self._shape.items, self._typed)
        return self._items

    def element_key(self, item: Any) -> str:
        """The element's key in a field set. Raises ``LayoutError`` if it has none."""
        if not self._keys:
            if item is None:
                raise LayoutError("associative list without keys has an element that's an explicit null")
            return "v:" + _encode_json(item).decode()
        if self._single_key and item.__class__ is dict:
            value = item.get(self._single_key)
            if value.__class__ is str:
                return f"{self._prefix}{_encode_json(value).decode()}}}"
        if not isinstance(item, dict):
            description = "a null element" if item is None else "non-map elements"
            raise LayoutError(f"associative list with keys may not have {description}")
        keys: dict[str, Any] = {}
        for key in self._keys:
            if key in item:
                keys[key] = item[key]
            elif (default := self._defaults.get(key)) is not None:
                keys[key] = default
        if not keys:
            names = " ".join(map(quote, self._shape.list_map_keys))
            text = f"associative list with keys has an element that omits all key fields [{names}]"
            raise LayoutError(f"{text} (and doesn't have default values for any key fields)")
        return "k:" + _encode_json(keys).decode()

    def index_elements(self, items: list[Any] | None) -> dict[str, Any]:
        """Elements by key. Raises ``LayoutError`` for an element without a key."""
        result: dict[str, Any] = {}
        for item in items or ():
            key = self.element_key(item)
            if key not in result:
                result[key] = item
            elif isinstance(existing := result[key], _DuplicateElements):
                existing.append(item)
            else:
                result[key] = _DuplicateElements((existing, item))
        return result

    def _collect_element_fields(self, item: Any) -> FieldSet:
        return MEMBER if item.__class__ is _DuplicateElements else self.items.all_fields(item)

    def all_fields(self, value: Any) -> FieldSet:
        if not value:
            return MEMBER
        result: FieldSet = {".": MEMBER}
        collect_fields = self.items.all_fields
        for item in value:
            key = self.element_key(item)
            result[key] = MEMBER if key in result else collect_fields(item)  # Duplicates are owned as a whole.
        return result

    def owned_fields(self, value: Any, path: str | None) -> FieldSet:
        result: FieldSet = {}
        if value and not isinstance(value, list):
            return _handle_type_mismatch(value, path, "list")
        for position, item in enumerate(value or ()):
            try:
                key = self.element_key(item)
            except LayoutError as error:
                if path is None:
                    continue
                raise LayoutError(f"{path}: element {position}: {error}") from None
            if key in result:
                if path is not None:
                    raise LayoutError(f"{path}: duplicate entries for key {_format_key(key)}")
                result[key] = MEMBER
                continue
            try:
                fields = self.items.owned_fields(item, None if path is None else "")
            except LayoutError as error:  # Formatting a key is slow, so only an error gets the whole path.
                raise LayoutError(f"{path}{_format_key(key)}{error}") from None
            result[key] = {".": MEMBER, **fields} if fields else MEMBER
        return result

    def compare(self, old: Any, new: Any) -> tuple[FieldSet | None, FieldSet | None]:
        if not old and not new:
            return MEMBER, None
        changed: FieldSet = {}
        removed: FieldSet = {}
        old, new = old or [], new or []
        if old.__class__ is not list or new.__class__ is not list:
            return MEMBER, None
        olds, news = self.index_elements(old), self.index_elements(new)
        for key, item in news.items():
            old_item = olds.get(key, ABSENT)
            if old_item is ABSENT:
                changed[key] = self._collect_element_fields(item)
            elif old_item is not item and old_item != item:
                child_changed, child_removed = self._compare_element(old_item, item)
                if child_changed is not None:
                    changed[key] = child_changed
                if child_removed is not None:
                    removed[key] = child_removed
        for key, item in olds.items():
            if key not in news:
                removed[key] = self._collect_element_fields(item)
        return changed or None, removed or None

    def _compare_element(self, old: Any, new: Any) -> tuple[FieldSet | None, FieldSet | None]:
        if old.__class__ is not _DuplicateElements and new.__class__ is not _DuplicateElements:
            return self.items.compare(old, new)
        if old.__class__ is new.__class__:
            return MEMBER, None
        return self._collect_element_fields(new), self._collect_element_fields(old)

    def merge(self, live: Any, applied: Any) -> Any:
        """Merge two lists: applied elements in their order, other live elements at their position between them."""
        if not isinstance(live, list) or not isinstance(applied, list):
            return applied
        news = self.index_elements(applied)
        olds = self.index_elements(live)
        if len(olds) == len(live) and list(olds) == list(news):  # the same elements in the same order
            return list(map(self.items.merge, olds.values(), news.values(), strict=True))
        return interleave(
            self._pair_with_keys(live),
            list(news),
            lambda key: self._merge_element(olds.get(key, ABSENT), news[key]),
            news,
        )

    def _pair_with_keys(self, items: list[Any]) -> list[tuple[str, Any]]:
        result: list[tuple[str, Any]] = []
        for position, item in enumerate(items):
            try:
                result.append((self.element_key(item), item))
            except LayoutError:
                result.append((f"i:{position}", item))
        return result

    def _merge_element(self, live: Any, applied: Any) -> Any:
        return applied if live is ABSENT or isinstance(live, _DuplicateElements) else self.items.merge(live, applied)

    def remove(self, value: Any, fields: FieldSet) -> Any:
        if not isinstance(value, list):
            return value
        result: list[Any] = []
        for key, item in self._pair_with_keys(value):
            node = fields.get(key)
            rest = item if node is None else remove_node(self.items, item, node)
            if rest is not ABSENT and rest is not None:
                result.append(rest)
        return result or None

    def add_declared_parents(self, fields: FieldSet) -> FieldSet:
        return {key: self.items.add_declared_parents(node) if node else node for key, node in fields.items()}


def _get_key_default(field: FieldShape, typed: bool) -> Any:
    """The value of an omitted key field, or None. A field that Go always writes defaults to its zero value."""
    if field.default is None and typed and not field.flags & (POINTER | OMIT_EMPTY):
        return _ZEROS.get(field.type.kind)
    return field.default


def allows_unknown_fields(shape: Shape) -> bool:
    """Whether an applied configuration may have fields that this type of object does not declare."""
    return shape.preserve_unknown or (shape.structural and not shape.fields)


def _format_key(key: str) -> str:
    return format_path((key,))


def get_layout(shape: Shape | None, typed: bool = True) -> Layout:
    """The layout of a type. ``typed`` is false for custom resources, whose absent fields have no zero value."""
    if shape is None:
        return LEAF
    layouts: dict[bool, Layout] = shape.layouts
    if typed not in layouts:
        layouts[typed] = _compile_layout(shape, typed)
    return layouts[typed]


def _compile_layout(shape: Shape, typed: bool) -> Layout:
    if shape.kind in ("object", "map"):
        if shape.map_type == "atomic":
            return LEAF
        if shape.kind == "object" and not shape.fields and shape.preserve_unknown:
            return DEDUCED
        if shape.kind == "map" and get_layout(shape.items, typed) is LEAF:
            return LeafMapLayout(shape, typed)
        return MapLayout(shape, typed)
    if shape.kind == "list" and (shape.list_type == "set" or (shape.list_type == "map" and shape.list_map_keys)):
        return ListLayout(shape, typed)
    return LEAF
