"""The durable fields that the class of an actor declares, and the events that it applies to them."""

import inspect
import re
from types import GenericAlias
from typing import Annotated, Any, NamedTuple, get_args, get_origin

from actors._core.accepted import read_annotated_types
from actors.durable import DURABLE_MARKER
from actors.durable.migrations.numbered import Step, find_steps
from actors.encoding.annotations import Resolved, find_bindings, find_class, read_annotations, resolve, strip_metadata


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
        bindings = find_bindings(cls).get(base) if getattr(base, "__parameters__", ()) else None
        for name, written in read_annotations(base).items():
            field = resolve(written, base, bindings)
            _refuse_unknown_type(base, name, field)
            if is_durable(written):  # Resolving the whole would merge the constraints of an alias with the marker.
                field_types[name] = resolve(written.__origin__, base, bindings).hint
            elif is_durable(field.hint):
                field_types[name] = field.hint.__origin__
    if not field_types:
        return None
    events = _find_event_types(cls)
    steps = find_steps(cls, has_events=events is not None)
    large = [name for name, type_ in field_types.items() if hasattr(find_class(type_), "_is_large_dict")]
    field_types |= {
        name: GenericAlias(dict, get_args(strip_metadata(field_types[name])) or (Any, Any)) for name in large
    }
    return DurableFields(field_types, events, steps, steps[-1].number if steps else 0, large)


def is_durable(hint: Any) -> bool:
    return get_origin(hint) is Annotated and any(item is DURABLE_MARKER for item in hint.__metadata__)


def _refuse_unknown_type(cls: type, name: str, field: Resolved) -> None:
    if field.error is not None and (is_durable(field.hint) or re.search(r"\bDurable\b", str(field.hint))):
        raise TypeError(f"the type of {cls.__qualname__}.{name} must be known at run time: {field.error}")


def _find_event_types(cls: type) -> dict[str, type] | None:
    apply = getattr(cls, "apply", None)
    if apply is None or inspect.iscoroutinefunction(apply):  # An async method of that name is the application's own.
        return None
    types_ = read_annotated_types(apply, cls, next(base for base in cls.__mro__ if "apply" in vars(base)))
    if types_ is None:
        raise TypeError(f"expected {cls.__qualname__}.apply to be annotated with the types of its events")
    return {event_name(type_): type_ for type_ in types_}


def event_name(cls: type) -> str:
    """The name under which events of a type are stored: its tag, or that of the class."""
    tag = getattr(getattr(cls, "__struct_config__", None), "tag", None)
    return tag if isinstance(tag, str) else cls.__name__
