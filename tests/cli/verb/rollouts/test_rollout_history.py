import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.rollouts import rollout_history as past
from orchestrator.cli.verb.rollouts.rollout_history import RolloutRevision

REVISIONS = [RolloutRevision(1, "", {}), RolloutRevision(3, "", {}), RolloutRevision(4, "", {})]


def test_undo_goes_to_the_last_revision_but_one() -> None:
    assert past.find_rollback_target(REVISIONS, 0, "deployment.apps/web").number == 3


def test_an_unknown_revision_is_refused_with_the_known_ones() -> None:
    with pytest.raises(CommandError, match=r"deployment.apps/web has no revision 2; it has 1, 3, 4"):
        past.find_rollback_target(REVISIONS, 2, "deployment.apps/web")


def test_the_only_revision_has_none_before_it() -> None:
    with pytest.raises(CommandError, match="no revision before"):
        past.find_rollback_target(REVISIONS[:1], 0, "deployment.apps/web")


def test_the_hash_label_of_a_replica_set_is_not_part_of_the_template() -> None:
    template = {"metadata": {"labels": {"app": "web", past.TEMPLATE_HASH_LABEL: "x"}}, "spec": {"containers": []}}
    entry = {
        "metadata": {"annotations": {past.REVISION_ANNOTATION: "7", past.CHANGE_CAUSE_ANNOTATION: "me"}},
        "spec": {"template": template},
    }
    revision = past.parse_replica_set(entry)
    assert revision == RolloutRevision(7, "me", {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": []}})


def test_empty_fields_do_not_change_a_template() -> None:
    assert past.are_templates_equal(
        {"metadata": {"creationTimestamp": None, "labels": {"a": "b"}}}, {"metadata": {"labels": {"a": "b"}}}
    )
    assert not past.are_templates_equal({"spec": {"a": 0}}, {"spec": {}})
