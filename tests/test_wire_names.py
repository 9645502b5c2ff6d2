"""The project's messages keep their names in frames when their classes are moved or renamed."""

import importlib
from pathlib import Path

from actors.message import Message

ROOT = Path(__file__).parents[1]
PACKAGES = ("actors", "orchestrator")


def list_subclasses(cls):
    return [descendant for child in cls.__subclasses__() for descendant in (child, *list_subclasses(child))]


def test_every_message_class_has_an_explicit_wire_name():
    for package in PACKAGES:
        for path in (ROOT / package).rglob("*.py"):
            if path.stem not in ("__main__", "hatch_build") and "node_modules" not in path.parts:
                importlib.import_module(
                    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
                )
    classes = [cls for cls in list_subclasses(Message) if cls.__module__.partition(".")[0] in PACKAGES]
    assert len(classes) > 100
    unnamed = [f"{cls.__module__}.{cls.__qualname__}" for cls in classes if cls.__wire_name__ is None]
    assert unnamed == [], 'add wire_name="..." to each class; the name must never change after a release'
