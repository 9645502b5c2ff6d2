import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.arguments import Selection, parse_selections, select_one_object
from tests.cli.resources import DEPLOYMENTS, NODES, PODS, SERVICES, make_session


def test_a_type_selects_all_its_objects_and_further_arguments_are_names() -> None:
    assert parse_selections(make_session(), ["po"]) == [Selection(PODS)]
    assert parse_selections(make_session(), ["pod", "a", "b"]) == [Selection(PODS, ("a", "b"))]


def test_several_types_and_categories_are_selections_in_order() -> None:
    assert parse_selections(make_session(), ["no,po"]) == [Selection(NODES), Selection(PODS)]
    assert [selection.resource for selection in parse_selections(make_session(), ["all"])] == [
        PODS,
        SERVICES,
        DEPLOYMENTS,
    ]


def test_consecutive_objects_of_one_type_share_a_selection() -> None:
    selections = parse_selections(make_session(), ["pod/a", "po/b", "deploy/web", "pod/c"])
    assert selections == [Selection(PODS, ("a", "b")), Selection(DEPLOYMENTS, ("web",)), Selection(PODS, ("c",))]


@pytest.mark.parametrize("words", [[], ["pod/a", "b"], ["pod/"], ["all", "a"]])
def test_missing_types_and_mixed_forms_are_refused(words: list[str]) -> None:
    with pytest.raises(CommandError):
        parse_selections(make_session(), words)


def test_one_object_may_leave_out_the_usual_type() -> None:
    assert select_one_object(make_session(), ["web"], default="pods") == (PODS, "web")
    assert select_one_object(make_session(), ["deploy/web"], default="pods") == (DEPLOYMENTS, "web")


def test_more_than_one_object_is_refused_where_one_is_expected() -> None:
    with pytest.raises(CommandError, match="expected one object"):
        select_one_object(make_session(), ["pod", "a", "b"])


def test_names_apply_to_each_of_several_types() -> None:
    assert parse_selections(make_session(), ["po,svc", "a"]) == [Selection(PODS, ("a",)), Selection(SERVICES, ("a",))]
