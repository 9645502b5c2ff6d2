"""The conditions of a transaction."""

from orchestrator.store.protocol import Compare, CompareRelation, CompareTarget, Value


def evaluate_compare(compare: Compare, value: Value | None, revision: int) -> bool:
    """Whether ``compare`` holds for ``value`` (None: the key does not exist) in a store at ``revision``."""
    actual: int | bytes
    if compare.target is CompareTarget.REVISION:
        actual = revision
    elif compare.target is CompareTarget.VALUE:
        actual = b"".join(value.parts) if value is not None else b""
    elif value is None:
        actual = 0
    elif compare.target is CompareTarget.MOD_REVISION:
        actual = value.mod_revision
    elif compare.target is CompareTarget.CREATE_REVISION:
        actual = value.create_revision
    elif compare.target is CompareTarget.VERSION:
        actual = value.version
    else:
        actual = value.lease
    return _relation_holds(compare.relation, actual, compare.operand)


def has_valid_operand(compare: Compare) -> bool:
    """Whether the operand is of the target's type: bytes for VALUE, an integer for the others."""
    return isinstance(compare.operand, bytes) == (compare.target is CompareTarget.VALUE)


def _relation_holds(relation: CompareRelation, actual: int | bytes, operand: int | bytes) -> bool:
    if relation is CompareRelation.EQUAL:
        return actual == operand
    if relation is CompareRelation.NOT_EQUAL:
        return actual != operand
    if isinstance(actual, bytes) != isinstance(operand, bytes):
        return False
    greater: bool = actual > operand  # type: ignore[operator]
    return greater if relation is CompareRelation.GREATER else not greater and actual != operand
