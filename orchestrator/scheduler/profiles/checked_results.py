"""Converts the results of users' plugins to the types that the scheduler computes with, or raises ``TypeError``."""

from collections.abc import Callable
from typing import Any

import numpy as np

from orchestrator.api.reason import Reason
from orchestrator.callbacks import describe_value, list_results, require_finished
from orchestrator.scheduler.framework import Block, Filter, Score
from orchestrator.scheduler.snapshot import Ints

Converter = Callable[[Any, str], Any]
"""Gets a method's result and the method's name."""


def add_result_checks(plugin: Filter | Score) -> None:
    """Wrap the methods of this instance. Built-in plugins do not pay for the checks."""
    _wrap_methods(plugin, FILTER_METHODS if isinstance(plugin, Filter) else {})
    _wrap_methods(plugin, {"score": _convert_scores} if isinstance(plugin, Score) else {})
    _wrap_methods(plugin, {"applies": _require_value, "session": _require_value})


def _wrap_methods(plugin: Filter | Score, converters: dict[str, Converter]) -> None:
    def wrap(method: Callable[..., Any], convert: Converter, source: str) -> Callable[..., Any]:
        return lambda *args, **options: convert(method(*args, **options), source)

    for name, convert in converters.items():
        vars(plugin)[name] = wrap(getattr(plugin, name), convert, f"{type(plugin).__name__}.{name}")


def _require_value(result: Any, source: str) -> Any:
    require_finished(result, source)
    return result


def _convert_refusal(result: Any, source: str) -> str:
    require_finished(result, source)
    if result and not isinstance(result, str):
        raise TypeError(f"{source}: expected a reason as text, found {describe_value(result)}")
    return result or ""


def _convert_blocks(result: Any, source: str) -> list[Block]:
    blocks: list[Block] = list_results(result, Block, source, "a Block")
    return [block._replace(nodes=_convert_array(block.nodes, source).astype(np.bool_, copy=False)) for block in blocks]


def _convert_scores(result: Any, source: str) -> Ints:
    scores = _convert_array(result, source)
    if scores.dtype.kind == "f" and (scores % 1).any():
        raise TypeError(f"{source}: expected whole numbers, found {describe_value(result)}")
    return scores.astype(np.int64, copy=False)


def _convert_array(result: Any, source: str) -> np.ndarray[Any, Any]:
    require_finished(result, source)
    array = np.asarray(result)
    if array.dtype.kind not in "biuf":
        raise TypeError(f"{source}: expected an array with a value for each node, found {describe_value(result)}")
    return array


FILTER_METHODS: dict[str, Converter] = {
    "refuses": _convert_refusal,
    "blocks": _convert_blocks,
    "explain": lambda result, source: list_results(result, Reason, source, "a Reason"),
}
