"""Names the common mistakes behind errors of Python's own. Messages cost no more, as it runs only after a failure or
for the first actor of a class.
"""

import inspect
import re
from traceback import walk_tb
from types import FunctionType

from actors.exit import describe_error
from actors.log import LIBRARY_DIRECTORY, warn_once

SIGNATURES = {
    "start": ("async def start(self)", 1),
    "receive": ("async def receive(self, message)", 2),
    "stop": ("async def stop(self, exit)", 2),
    "on_child_exit": ("async def on_child_exit(self, child, exit)", 3),
}
"""The definition of each hook, and its number of arguments."""
EVENT_SIGNATURES = {"apply": ("def apply(self, event)", 2)}
_MACHINE_HOOKS = {"enter": "async def enter(self, old, new)"}
_AWAIT_ERROR = r"'await' expression|can't be awaited|'__await__'"
_CALL_ERROR = r"(\w+)\(\) (?:takes|missing) "


def warn_about_signatures(cls: type, signatures: dict[str, tuple[str, int]]) -> None:
    """Log each hook that could not be called. Some hooks are first called long after the start."""
    for hook, (definition, count) in signatures.items():
        method = next((vars(base)[hook] for base in cls.__mro__ if hook in vars(base)), None)
        if isinstance(method, staticmethod):
            method, count = method.__func__, count - 1
        if type(method) is FunctionType and not _can_call(method, count, is_awaited=definition.startswith("async")):
            name = f"{cls.__qualname__}.{hook}"
            warn_once("a hook has the wrong signature", (cls.__module__, name), hook=name, expected=definition)


def _can_call(function: FunctionType, count: int, *, is_awaited: bool) -> bool:
    """A plain function in place of an async hook counts as right, because it may return an awaitable."""
    code = function.__code__
    if code.co_flags & (inspect.CO_ASYNC_GENERATOR | (0 if is_awaited else inspect.CO_COROUTINE)):
        return False
    takes_count = count <= code.co_argcount or bool(code.co_flags & inspect.CO_VARARGS)
    needs_keywords = code.co_kwonlyargcount > len(function.__kwdefaults__ or ())
    return takes_count and code.co_argcount - len(function.__defaults__ or ()) <= count and not needs_keywords


def describe_hook_error(error: BaseException, hook: str) -> str:
    """Describe an exception of the method ``hook`` of an actor, or of its constructor."""
    text = describe_error(error)
    if isinstance(error, AttributeError) and error.name == "context" and hasattr(error.obj, "on_child_exit"):
        return f"{text}; self.context is available from start on, not in __init__"
    if isinstance(error, TypeError | AttributeError) and _is_raised_by_library(error):
        if "async_generator" in text:
            return f"{text}; {hook} must return its result, and cannot yield"
        if re.search(_AWAIT_ERROR, text):
            return f"{text}; define {hook} with async def"
        if call := re.search(_CALL_ERROR, text):
            name = call[1]
            if name in SIGNATURES or name in _MACHINE_HOOKS:
                return f"{text}; expected {_MACHINE_HOOKS.get(name) or SIGNATURES[name][0]}"
            if hook == "receive" and _is_raised_by_dispatch(error):
                return f"{text}; expected a handler such as async def {name}(self, message)"
    return text


def _is_raised_by_library(error: BaseException) -> bool:
    """Whether the exception has passed no frame of the application."""
    return all(frame.f_code.co_filename.startswith(LIBRARY_DIRECTORY) for frame, _ in walk_tb(error.__traceback__))


def _is_raised_by_dispatch(error: BaseException) -> bool:
    """Whether the failed call was that of a handler, such as the method of a state or the argument of ``become``."""
    *_, (frame, _) = walk_tb(error.__traceback__)
    return frame.f_code.co_name in ("receive", "_handle_batch", "_handle_call")


def build_seconds_error(parameter: str, value: object) -> TypeError:
    return TypeError(f"expected a number of seconds as {parameter}, found {type(value).__qualname__}")
