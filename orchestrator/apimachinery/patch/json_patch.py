"""JSON patch (RFC 6902) as the library that Kubernetes uses applies it, with its messages and negative indices.

Source: ``patch.go`` in gopkg.in/evanphx/json-patch.v4.
"""

from typing import Any

from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.limits import (
    MANAGED_FIELDS_DEPTH,
    MAX_DEPTH,
    MAX_VALUES,
    GrowthCounter,
    LimitError,
    check_document,
    measure_document,
)

MAX_OPERATIONS = 10_000
"""Maximum number of operations in one patch; Kubernetes' limit."""

_MISSING = object()
_GO = "[]handlers.jsonPatchOp"


class PatchError(ValueError):
    """The patch does not apply: a test failed or a path does not exist. The API answers 422."""


class PatchTestError(PatchError):
    """The operation ``test`` found another value."""


class PatchLimitError(PatchError):
    """The patch copies too much, or its result is beyond the limits of a document. ``limit`` says which."""

    def __init__(self, limit: LimitError) -> None:
        super().__init__(str(limit))
        self.limit = limit


class PatchFormatError(PatchError):
    """The patch is malformed. The API answers 400."""


def apply(doc: Any, patch: Any) -> Any:
    """The patched copy of ``doc``. Raises ``PatchError`` or one of its subclasses."""
    if not isinstance(patch, list) or not all(isinstance(operation, dict) for operation in patch):
        raise PatchFormatError(
            f"error decoding patch: json: cannot unmarshal {_get_json_type_name(patch)} into Go value of type {_GO}"
        )
    if len(patch) > MAX_OPERATIONS:
        text = f"The allowed maximum operations in a JSON patch is {MAX_OPERATIONS}, got {len(patch)}"
        raise PatchFormatError(text)
    root = [deep_copy(doc)]
    copies = GrowthCounter("the copy operations of a JSON patch")
    try:
        for operation in patch:
            _apply_operation(root, operation, copies)
        _check_result(doc, root[0])
    except LimitError as error:
        raise PatchLimitError(error) from error
    return root[0]


def _check_result(doc: Any, result: Any) -> None:
    """Operations can nest values, each of which is within the limits, into each other.

    A document that exceeded the limits before may be patched if it does not grow.
    """
    try:
        check_document(result)
    except LimitError:
        before, after = measure_document(doc), measure_document(result)
        if after.values > max(before.values, MAX_VALUES) or after.depth > max(before.depth, MAX_DEPTH):
            raise
        if before.values <= MAX_VALUES and before.depth <= MAX_DEPTH + MANAGED_FIELDS_DEPTH:
            raise


def _get_json_type_name(patch: Any) -> str:
    """Go's name for the JSON type of a malformed patch or, in a list, of the first element that is not an object."""
    if isinstance(patch, list):
        non_object = next((item for item in patch if not isinstance(item, dict)), None)
        return "array" if isinstance(non_object, list) else _get_json_type_name(non_object)
    if isinstance(patch, dict):
        return "object"
    if isinstance(patch, bool):
        return "bool"
    return "string" if isinstance(patch, str) else "number"


def _apply_operation(root: list[Any], operation: dict[str, Any], copies: GrowthCounter) -> None:
    op_name = operation.get("op")
    path = operation.get("path")
    if op_name not in ("add", "remove", "replace", "move", "copy", "test"):
        raise PatchError(f"Unexpected kind: {op_name if isinstance(op_name, str) else 'unknown'}")
    if not isinstance(path, str):
        raise PatchError(f"{op_name} operation failed to decode path: missing value")
    if op_name in ("move", "copy") and not isinstance(operation.get("from"), str):
        raise PatchError(f"{op_name} operation failed to decode from: operation, missing from field: missing value")
    if op_name == "copy":
        copies.count_copy(_resolve_source(root, operation, "copy")[2])
    _OPERATIONS[op_name](root, path, operation)


def _split_pointer(path: str) -> list[str]:
    return [part.replace("~1", "/").replace("~0", "~") for part in path.split("/")[1:]]


def _find_container(root: list[Any], path: str) -> tuple[Any, str]:
    """The dict or list that contains the last key of ``path``, or ``_MISSING``; and the key."""
    keys = _split_pointer(path)
    if not keys:
        return _MISSING, ""
    node = root[0]
    for key in keys[:-1]:
        if isinstance(node, dict):
            node = node.get(key, _MISSING)
        elif isinstance(node, list):
            try:
                node = node[_parse_index(node, key, len(node))]
            except PatchError:
                return _MISSING, keys[-1]
        else:
            return _MISSING, keys[-1]
    return (node if isinstance(node, (dict, list)) else _MISSING), keys[-1]


def _parse_index(items: list[Any], key: str, size: int) -> int:
    try:
        index = int(key)
    except ValueError:
        text = f"value was not a proper array index: '{key}': strconv.Atoi: parsing \"{key}\": invalid syntax"
        raise PatchError(text) from None
    if index >= size or index < -size:
        raise PatchError(f"Unable to access invalid index: {index}: invalid index referenced")
    return index + size if index < 0 else index


def _get_child(container: Any, key: str) -> Any:
    if isinstance(container, dict):
        return container.get(key, _MISSING)
    return container[_parse_index(container, key, len(container))]


def _copy_operation_value(operation: dict[str, Any]) -> Any:
    """A copy of the operation's value; as upstream, null if it is absent."""
    return deep_copy(operation.get("value"))


def _insert_child(container: Any, key: str, value: Any) -> None:
    if isinstance(container, dict):
        container[key] = value
    elif key == "-":
        container.append(value)
    else:
        container.insert(_parse_index(container, key, len(container) + 1), value)


def _delete_child(container: Any, key: str) -> None:
    if isinstance(container, list):
        del container[_parse_index(container, key, len(container))]
    elif key in container:
        del container[key]
    else:
        raise PatchError(f"Unable to remove nonexistent key: {key}: missing value")


def _apply_add(root: list[Any], path: str, operation: dict[str, Any]) -> None:
    container, key = _find_container(root, path)
    if container is _MISSING:
        raise PatchError(f'add operation does not apply: doc is missing path: "{path}": missing value')
    try:
        _insert_child(container, key, _copy_operation_value(operation))
    except PatchError as error:
        raise PatchError(f"error in add for path: '{path}': {error}") from None


def _apply_remove(root: list[Any], path: str, operation: dict[str, Any]) -> None:
    container, key = _find_container(root, path)
    if container is _MISSING:
        raise PatchError(f'remove operation does not apply: doc is missing path: "{path}": missing value')
    try:
        _delete_child(container, key)
    except PatchError as error:
        raise PatchError(f"error in remove for path: '{path}': {error}") from None


def _apply_replace(root: list[Any], path: str, operation: dict[str, Any]) -> None:
    """The ``replace`` operation. Contrary to RFC 6902, it adds a missing field if the parent object exists."""
    value = _copy_operation_value(operation)
    if not path:
        if not isinstance(value, (dict, list)):
            raise PatchError("replace operation value must be object or array")
        root[0] = value
        return
    container, key = _find_container(root, path)
    if container is _MISSING:
        raise PatchError(f"replace operation does not apply: doc is missing path: {path}: missing value")
    if isinstance(container, dict):
        container[key] = value
        return
    try:
        container[_parse_index(container, key, len(container))] = value
    except PatchError:
        raise PatchError(f"replace operation does not apply: doc is missing key: {path}: missing value") from None


def _resolve_source(root: list[Any], operation: dict[str, Any], op_name: str) -> tuple[Any, str, Any]:
    source = operation["from"]
    container, key = _find_container(root, source)
    if container is _MISSING:
        raise PatchError(f"{op_name} operation does not apply: doc is missing from path: {source}: missing value")
    try:
        value = _get_child(container, key)
    except PatchError as error:
        raise PatchError(f"error in {op_name} for path: '{key}': {error}") from None
    return container, key, None if value is _MISSING and op_name == "copy" else value


def _apply_move(root: list[Any], path: str, operation: dict[str, Any]) -> None:
    container, key, value = _resolve_source(root, operation, "move")
    try:
        _delete_child(container, key)
    except PatchError as error:
        raise PatchError(f"error in move for path: '{key}': {error}") from None
    _insert_at_destination(root, path, value, "move")


def _apply_copy(root: list[Any], path: str, operation: dict[str, Any]) -> None:
    _source, _key, value = _resolve_source(root, operation, "copy")
    _insert_at_destination(root, path, deep_copy(value), "copy")


def _insert_at_destination(root: list[Any], path: str, value: Any, op_name: str) -> None:
    container, key = _find_container(root, path)
    if container is _MISSING:
        raise PatchError(f"{op_name} operation does not apply: doc is missing destination path: {path}: missing value")
    try:
        _insert_child(container, key, value)
    except PatchError as error:
        raise PatchError(f"error in {op_name} for path: '{path}': {error}") from None


def _apply_test(root: list[Any], path: str, operation: dict[str, Any]) -> None:
    if not path:
        container, key = root, "0"
    else:
        container, key = _find_container(root, path)
    if container is _MISSING:
        raise PatchError(f"test operation does not apply: is missing path: {path}: missing value")
    try:
        value = _get_child(container, key)
    except PatchError as error:
        raise PatchError(f"error in test for path: '{path}': {error}") from None
    actual = None if value is _MISSING else value
    if not _is_json_equal(actual, operation.get("value")):
        raise PatchTestError(f"testing value {path} failed: test failed")


def _is_json_equal(left: Any, right: Any) -> bool:
    """JSON equality, in which true differs from 1."""
    if isinstance(left, bool) or isinstance(right, bool):
        return left is right
    if isinstance(left, dict) and isinstance(right, dict):
        return left.keys() == right.keys() and all(_is_json_equal(left[key], right[key]) for key in left)
    if isinstance(left, list) and isinstance(right, list):
        return len(left) == len(right) and all(map(_is_json_equal, left, right, strict=True))
    return bool(left == right)


_OPERATIONS = {
    "add": _apply_add,
    "remove": _apply_remove,
    "replace": _apply_replace,
    "move": _apply_move,
    "copy": _apply_copy,
    "test": _apply_test,
}
