"""The durable fields that the class of an actor declares, and the events that it applies to them."""

import inspect
from types import GenericAlias
from typing import Annotated, Any, NamedTuple, get_args, get_origin

from actors._core.accepted import read_annotated_types
from actors.durable import DURABLE_MARKER
from actors.durable.migrations.numbered import Step, find_steps
from actors.encoding.annotations import evaluate_annotation, read_annotations


class DurableFields(NamedTuple):
    """What the actors of one class keep."""

    types: dict[str, Any]
    """By name. Not empty."""
    events: dict[str, type] | None
    """The event classes of an event-sourced actor, by their stored names. None if the actor has no ``apply`` method."""
    steps: list[Step]
    """The numbered migrations, in order."""
    number: int
    """The number of the states that the class stores."""
    large: list[str]
    """The fields that hold a ``LargeDict``. In ``types`` they are plain dicts."""


def find_durable_fields(cls: type, root: type) -> DurableFields | None:
    """The durable fields of ``cls`` and its bases below ``root``; None if there are none. Raises ``TypeError``."""
    field_types: dict[str, Any] = {}
    for base in reversed(cls.__mro__[: cls.__mro__.index(root)]):
        for name, hint in read_annotations(base).items():
            type_ = evaluate_field_annotation(base, name, hint)
            if get_origin(type_) is Annotated and DURABLE_MARKER in type_.__metadata__:
                field_types[name] = type_.__origin__
    if not field_types:
        return None
    events = _find_event_types(cls)
    steps = find_steps(cls, has_events=events is not None)
    large = [name for name, type_ in field_types.items() if hasattr(get_origin(type_) or type_, "_is_large_dict")]
    field_types |= {name: GenericAlias(dict, get_args(field_types[name]) or (Any, Any)) for name in large}
    return DurableFields(field_types, events, steps, steps[-1].number if steps else 0, large)


def evaluate_field_annotation(cls: type, name: str, hint: Any) -> Any:
    """The annotation of one field. None if it is not known at run time and therefore not durable."""
    try:
        return evaluate_annotation(cls, hint, include_extras=True)
    except Exception as error:
        if "Durable" in str(hint) or DURABLE_MARKER in getattr(hint, "__metadata__", ()):
            raise TypeError(f"the type of {cls.__qualname__}.{name} must be known at run time: {error}") from error
        return None


def _find_event_types(cls: type) -> dict[str, type] | None:
    apply = getattr(cls, "apply", None)
    if apply is None or inspect.iscoroutinefunction(apply):  # An async method of that name is the application's own.
        return None
    types_ = read_annotated_types(apply)
    if types_ is None:
        raise TypeError(f"expected {cls.__qualname__}.apply to be annotated with the types of its events")
    return {event_name(type_): type_ for type_ in types_}


def event_name(cls: type) -> str:
    """The name under which events of a type are stored: its tag, or that of the class."""
    tag = getattr(getattr(cls, "__struct_config__", None), "tag", None)
    return tag if isinstance(tag, str) else cls.__name__
