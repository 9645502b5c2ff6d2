"""``help``, mocks and frameworks evaluate the annotations of public names."""

import importlib
import inspect

import pytest

MODULES = ("actors", "actors.testing", "podium", "podium.config", "podium.faults", "podium.scheduler", "podium.testing")


def iter_annotated(value):
    if inspect.isfunction(value):
        yield value
    elif inspect.isclass(value):
        yield from value.__mro__
        for name, member in inspect.getmembers_static(value):
            function = getattr(member, "fget", None) or getattr(member, "__func__", member)
            if inspect.isfunction(function) and (name == "__init__" or not name.startswith("_")):
                yield function


@pytest.mark.parametrize("module", MODULES)
def test_the_annotations_of_public_names_can_be_read(module):
    """If an annotation names a class that only type checkers import, its module needs the future import."""
    module, unreadable = importlib.import_module(module), []
    for name in module.__all__:
        for owner in iter_annotated(getattr(module, name)):
            try:
                inspect.get_annotations(owner)
            except Exception as error:
                unreadable.append(f"{owner.__module__}.{owner.__qualname__}: {error}")
    assert unreadable == []
