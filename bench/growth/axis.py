"""An axis is a workload whose size can be chosen, and whose cost should be proportional to that size."""

import pkgutil
from collections.abc import Callable, Coroutine, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from importlib import import_module
from typing import Any, Protocol

from bench.growth import axes


class Measured(Protocol):
    def __call__(self, *, units: int | None = None, pid: int | None = None) -> AbstractContextManager[None]:
        """Measure the work within the block.

        The cost is divided by ``units``, which is the size by default. A workload that sends a fixed number of requests
        among a growing number of objects gives that fixed number. With ``pid``, that process and its descendants are
        measured instead of the current process.
        """


Workload = Callable[[int, Measured], Coroutine[Any, Any, None]]
"""Prepares a cluster for a size, does the work within ``measured()``, and raises unless the work had its effect."""


@dataclass(frozen=True, slots=True)
class Axis:
    workload: Workload
    size: int
    """The usual size. The benchmark compares this size with ten times this size."""
    covers: tuple[str, ...] = ()
    """The names of the controllers and scheduler plugins whose work grows along this axis."""
    real_time: bool = False
    """Whether the workload uses sockets, files or a daemon. Its counts do not repeat, so CI does not compare them."""
    needs_root: bool = False
    """Whether the workload changes the kernel's rules. It then runs in new network and mount namespaces."""
    traced: tuple[str, ...] = ()
    """Further files or folders below ``orchestrator/`` in which CI looks for scans."""
    known_scans: Mapping[str, str] = field(default_factory=dict)
    """The reason why a function may do quadratic work at CI's sizes, by the function's qualified name."""
    nonlinear_reason: str = ""
    """Why the axis cannot be linear. The benchmark prints the ratio with this reason, and does not fail."""


_AXES: dict[str, Axis] = {}


def register_axis(name: str, size: int, **options: Any) -> Callable[[Workload], Workload]:
    """Register the decorated workload. ``options`` are the other fields of ``Axis``."""

    def register(workload: Workload) -> Workload:
        assert name not in _AXES, f"two axes are named {name}"
        _AXES[name] = Axis(workload, size, **options)
        return workload

    return register


def load_axes() -> Mapping[str, Axis]:
    for module in pkgutil.iter_modules(axes.__path__):
        import_module(f"{axes.__name__}.{module.name}")
    return _AXES
