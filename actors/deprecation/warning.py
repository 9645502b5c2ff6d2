"""The warning about a deprecated name."""

from __future__ import annotations

import inspect
import warnings
from types import FrameType

OWN_PACKAGES = frozenset({"actors", "orchestrator", "podium"})
SKIPPED_MODULES = OWN_PACKAGES | {"abc", "importlib", "typing", "unittest.mock", "_pytest.monkeypatch"}
"""The modules and packages whose frames can lie between the line of a program and the warning about that line."""


def warn_deprecated(name: str, replacement: str = "") -> None:
    """Warn that ``name`` is deprecated. The warning points at the nearest line of the calling program."""
    advice = f"; use {replacement} instead" if replacement else ": it is internal and has no replacement"
    level = 1
    frame: FrameType | None = inspect.currentframe()
    while frame is not None and _is_skipped(str(frame.f_globals.get("__name__"))):
        level += "importlib._bootstrap" not in frame.f_code.co_filename  # ``warn`` does not count these frames.
        frame = frame.f_back
    warnings.warn(f"{name} is deprecated{advice}", DeprecationWarning, stacklevel=level)


def _is_skipped(module: str) -> bool:
    return module in SKIPPED_MODULES or module.partition(".")[0] in SKIPPED_MODULES
