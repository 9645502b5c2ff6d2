"""Option ``--sort-by``: sorts objects by the value at a JSONPath."""

from typing import Any

from orchestrator.apimachinery import jsonpath
from orchestrator.apimachinery.quantity import Quantity, QuantityError


def build_sort_key(path: str, obj: Any) -> tuple[int, Any]:
    """Sort key: objects without the field first, then numbers and quantities by amount, then strings."""
    matches = jsonpath.find(path, obj)
    if not matches or matches[0] is None:
        return (0, 0)
    value = matches[0]
    if isinstance(value, bool | int | float):
        return (1, value)
    text = jsonpath.format_value(value)
    try:
        return (1, Quantity.parse(text).as_float())
    except QuantityError:
        return (2, text)
