"""Reads a state that a method ``migrate`` of 0.6.0 or 0.7.0 has converted, and that still has its original beside it.

An application that has returned to the class from before that method has its data in the original.
"""

from actors.codec import Codec
from actors.durable.field_codec import decode_named
from actors.durable.migrations.conversion import Conversion
from actors.durable.migrations.plain_data import walk_paths
from actors.encoding.supplement import split_any


def choose_form(codec: Codec, declared: set[str], converted: Conversion, original: Conversion) -> Conversion:
    """The original if the class, whose fields are ``declared``, can read only that form, or finds more there."""
    found, supplied = _find_paths(codec, original), _find_paths(codec, converted)
    if found is None:
        return converted
    if supplied is None:  # A field that only the converted form has must not fall back to an older value.
        is_better = declared.isdisjoint(converted.written.keys() - original.written.keys())
    else:
        is_better = found > supplied  # The second sets decide only if the first are equal.
    if not is_better:
        return converted
    defaults = {name: body for name, body in converted.fields.items() if name not in converted.written}
    original.fields = defaults | original.fields
    return original


def _find_paths(codec: Codec, form: Conversion) -> tuple[set[str], set[str]] | None:
    """The declared paths for which ``form`` has written data, and any data. None if the class cannot read the form."""
    try:
        known = [
            (name, typed.encode_wrapped(decode_named(name, typed, split_any(body))))
            for name, typed, body in form.iter_values()
        ]
    except Exception:  # A validator of the application can raise anything.
        return None
    events = [event for events in form.events for event in events]
    written = [*form.written.items(), *((event.name, event.written or event.body) for event in events)]
    complete = [*form.fields.items(), *((event.name, event.body) for event in events)]
    declared_paths, written_paths, all_paths = (
        {path for name, body in values for path in walk_paths(codec.decode_value(body), name)}
        for values in (known, written, complete)
    )
    return declared_paths & written_paths, declared_paths & all_paths
