"""Names the common mistakes behind errors of Python's own. It runs only after a failure, so messages cost no more."""

from __future__ import annotations

from traceback import walk_tb

from actors.exit import describe_error
from actors.log import LIBRARY_DIRECTORY

HOOK_PARAMETERS = {"start": "self", "receive": "self, message", "stop": "self, exit"}


def describe_hook_error(error: BaseException, hook: str) -> str:
    """Describe an exception of the method ``hook`` of an actor, or of its constructor."""
    text = describe_error(error)
    if isinstance(error, AttributeError) and error.name == "context" and hasattr(error.obj, "on_child_exit"):
        return f"{text}; self.context is available from start on, not in __init__"
    if isinstance(error, TypeError | AttributeError) and _is_raised_by_library(error):
        if "await" in text:
            return f"{text}; define {hook} with async def"
        if f".{hook}() " in text:
            return f"{text}; expected async def {hook}({HOOK_PARAMETERS[hook]})"
    return text


def _is_raised_by_library(error: BaseException) -> bool:
    """Whether the exception has passed no frame of the application."""
    return all(frame.f_code.co_filename.startswith(LIBRARY_DIRECTORY) for frame, _ in walk_tb(error.__traceback__))


def build_seconds_error(parameter: str, value: object) -> TypeError:
    return TypeError(f"expected a number of seconds as {parameter}, found {type(value).__qualname__}")
