"""The released API in ``public_api.txt`` keeps working."""

from pathlib import Path

import pytest

import actors
from orchestrator import Cluster
from tools.public_api.listing import ADVICE, collect_entries, find_incompatibilities, read_entries
from tools.public_api.messages import import_message_classes
from tools.public_api.python_names import describe_python_names
from tools.public_api.routes import describe_routes

ROOT = Path(__file__).parents[2]


def test_no_released_entry_is_missing_or_newly_required():
    released = read_entries()
    assert len(released) > 4000
    if incompatibilities := find_incompatibilities(released, collect_entries(released)):
        pytest.fail("\n".join([*incompatibilities, ADVICE]), pytrace=False)


def test_every_message_class_has_an_explicit_wire_name():
    classes = import_message_classes(ROOT)
    assert len(classes) > 100
    unnamed = [f"{cls.__module__}.{cls.__qualname__}" for cls in classes if cls.__wire_name__ is None]
    assert unnamed == [], 'add wire_name="..." to each class; the name must never change after a release'


def test_each_member_of_cluster_is_listed():
    """A member that ``Cluster`` gains becomes public API, so it must be added to the list on purpose."""
    listed = read_entries()
    names = [name for name in dir(Cluster) if not name.startswith("_")]
    assert [name for name in names if f"member orchestrator.Cluster.{name}" not in listed] == []


def test_a_removed_member_is_reported(monkeypatch):
    released = set(describe_python_names("", set()))
    monkeypatch.delattr(actors.Job, "cancel")
    current = set(describe_python_names("", set()))
    assert find_incompatibilities(released, current) == ["missing: member actors.Job.cancel"]


@pytest.mark.parametrize(
    ("released", "current", "is_compatible"),
    [
        (["argument f x at 0"], ["argument f x at 0 required"], False),
        (["argument f x at 0 required"], ["argument f x at 0"], True),
        (["argument f x at 0"], ["argument f x at 1"], False),
        (["argument f x at 0"], ["argument f y at 0"], False),
        ([], ["argument f x required"], False),
        ([], ["argument f x"], True),
        ([], ["name g", "argument g x at 0 required"], True),
        ([], ["flag store serve --listen required"], False),
        ([], ["field a.Put key required"], False),
    ],
)
def test_only_changes_that_break_a_caller_are_reported(released, current, is_compatible):
    owners = {"name f", "command store serve", "message a.Put"}
    assert (find_incompatibilities({*owners, *released}, {*owners, *current}) == []) is is_compatible


@pytest.mark.slow
def test_a_route_that_the_server_lacks_is_not_an_entry():
    routes = ("GET /podium/v1/absent", "POST /podium/v1/absent", "POST /ui/absent", "GET /podium/v1/links", "GET /ui")
    assert describe_routes(routes) == ["route GET /ui"]
