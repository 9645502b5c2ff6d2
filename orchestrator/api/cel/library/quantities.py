"""Quantities of resources (``quantity``)."""

from typing import Any

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.overloads import declare_function, declare_method
from orchestrator.api.cel.types import QUANTITY
from orchestrator.api.cel.values import TYPES
from orchestrator.apimachinery.quantity import NANO, Quantity, QuantityError

TYPES[Quantity] = QUANTITY


def _parse_quantity(text: str) -> Quantity:
    try:
        return Quantity.parse(text)
    except QuantityError as error:
        raise EvaluationError(str(error)) from error


def _is_quantity(text: str) -> bool:
    try:
        Quantity.parse(text)
    except QuantityError:
        return False
    return True


def _get_sign(quantity: Quantity) -> int:
    return (quantity.nanos > 0) - (quantity.nanos < 0)


def _is_integer(quantity: Quantity) -> bool:
    return quantity.nanos % NANO == 0 and -(2**63) <= quantity.nanos // NANO < 2**63


def _as_integer(quantity: Quantity) -> int:
    if not _is_integer(quantity):
        raise EvaluationError("cannot convert value to integer")
    return quantity.nanos // NANO


def _coerce_to_quantity(value: Any) -> Quantity:
    return Quantity.from_units(value) if isinstance(value, int) else value


def _compare_quantities(left: Quantity, right: Quantity) -> int:
    return (left > right) - (left < right)


QUANTITIES = (
    declare_function("quantity", "string_to_quantity", "string -> quantity", _parse_quantity),
    declare_function("isQuantity", "is_quantity_string", "string -> bool", _is_quantity),
    declare_function("sign", "quantity_sign", "quantity -> int", _get_sign),
    declare_method("sign", "quantity_sign", "quantity -> int", _get_sign),
    declare_method("isGreaterThan", "quantity_is_greater_than", "quantity quantity -> bool", Quantity.__gt__),
    declare_method("isLessThan", "quantity_is_less_than", "quantity quantity -> bool", Quantity.__lt__),
    declare_method("compareTo", "quantity_compare_to", "quantity quantity -> int", _compare_quantities),
    declare_method("asApproximateFloat", "quantity_get_float", "quantity -> double", Quantity.as_float),
    declare_method("asInteger", "quantity_get_int", "quantity -> int", _as_integer),
    declare_method("isInteger", "quantity_is_integer", "quantity -> bool", _is_integer),
    declare_method("add", "quantity_add", "quantity quantity -> quantity", Quantity.__add__),
    declare_method(
        "add", "quantity_add_int", "quantity int -> quantity", lambda left, right: left + _coerce_to_quantity(right)
    ),
    declare_method("sub", "quantity_sub", "quantity quantity -> quantity", Quantity.__sub__),
    declare_method(
        "sub", "quantity_sub_int", "quantity int -> quantity", lambda left, right: left - _coerce_to_quantity(right)
    ),
)
