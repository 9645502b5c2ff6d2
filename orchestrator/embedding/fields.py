"""Kubernetes objects with attributes: ``pod.spec.nodeName`` is ``pod["spec"]["nodeName"]``."""

from typing import Any

from yaml.representer import SafeRepresenter

from orchestrator.apimachinery.encoded import EncodedObject, Object


class Fields(dict[str, Any]):
    """A dict whose keys are attributes too, at every level. Assigning or deleting an attribute changes the field.

    Fields named like a method of dict (``items``, ``values``) are read with ``[...]``. A missing field raises
    ``AttributeError``, whose message lists the existing ones; ``.get(name)`` returns None.
    """

    def __getattr__(self, name: str) -> Any:
        try:
            return self[name]
        except KeyError:
            raise _build_missing_field_error(self, name) from None

    def __setattr__(self, name: str, value: Any) -> None:
        self[name] = value if isinstance(value, Fields) else wrap_as_fields(value)

    def __delattr__(self, name: str) -> None:
        if name not in self:
            raise _build_missing_field_error(self, name)
        del self[name]

    def __dir__(self) -> list[str]:
        return [*super().__dir__(), *filter(str.isidentifier, self)]

    def copy(self) -> Fields:
        duplicate = Fields(self)
        vars(duplicate).update(vars(self))
        return duplicate


def _build_missing_field_error(fields: Fields, name: str) -> AttributeError:
    return AttributeError(f"expected a field {name!r}, found {', '.join(fields) or 'no field'}", name=name, obj=fields)


def wrap_as_fields(value: Any) -> Any:
    """A copy of ``value`` in which every dict is a ``Fields``."""
    if isinstance(value, dict):
        fields = Fields(value)  # The garbage collector is faster if a parent is older than its children.
        for name, child in value.items():
            if type(child) is dict and not child:  # Half of a pod's dicts are the empty leaves of its managed fields.
                fields[name] = Fields()
            elif type(child) is not str:
                fields[name] = wrap_as_fields(child)
        return fields
    if isinstance(value, list):
        return [wrap_as_fields(child) for child in value]
    return value


def wrap_object(obj: Object | EncodedObject) -> Fields:
    """A copy of an object of the server that keeps ``obj`` as its original, so that ``apply`` can find the changes."""
    wrapped: Fields = wrap_as_fields(obj.decode() if isinstance(obj, EncodedObject) else obj)
    set_original(wrapped, obj)
    return wrapped


def get_original(obj: Object) -> Object | None:
    """The state of ``obj`` when it was last read or written back. None if ``obj`` is not the result of a verb."""
    original = vars(obj).get("_original") if isinstance(obj, Fields) else None
    return original.decode() if isinstance(original, EncodedObject) else original


def set_original(obj: Fields, original: Object | EncodedObject) -> None:
    vars(obj)["_original"] = original


def _register_with_yaml(representer: type[SafeRepresenter]) -> None:
    """Make PyYAML write ``Fields`` as a mapping. A dumper has its own table once a type has been added to it."""
    if "yaml_representers" in vars(representer):
        representer.add_representer(Fields, SafeRepresenter.represent_dict)
    for subclass in representer.__subclasses__():
        _register_with_yaml(subclass)


_register_with_yaml(SafeRepresenter)
