"""What counts as a difference from the good runs, and which plans follow from them."""

import pytest

from orchestrator.testing.explore.masking import Masker, is_ignored
from orchestrator.testing.explore.plans import build_plans
from orchestrator.testing.explore.records import Perturbation, RunResult, StepRecord, Write
from orchestrator.testing.explore.reference import OWN_DELETION, compare_counts, compare_objects, learn_reference
from orchestrator.testing.explore.scenario import ExploreError, Step


def build_run(*objects, lifecycle=(), **fields):
    created = [(title, "created") for title, _ in objects]
    return RunResult([StepRecord(), StepRecord(list(objects), [*created, *lifecycle], {"pods."})], **fields)


def list_texts(good_runs, run):
    return sorted(difference.text for difference in compare_objects(learn_reference(good_runs), run.steps))


def mask_pod(suffix, digit):
    metadata = {"name": f"web-{suffix}", "generateName": "web-", "resourceVersion": digit}
    metadata |= {"uid": "-".join(digit * size for size in (8, 4, 4, 4, 12))}
    metadata |= {"creationTimestamp": f"2026-01-0{digit}T00:00:00Z", "annotations": {"peer": f"10.0.0.{digit}:80"}}
    containers = [{"name": "a", "image": "a"}, {"name": "b", "image": "b"}][:: 1 if digit == "1" else -1]
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata}
    pod["spec"] = {"nodeName": f"node-{digit}", "containers": containers}
    masker = Masker()
    masker.learn(pod)
    return masker.mask_object(pod)


def test_what_the_cluster_chooses_is_masked():
    fields = mask_pod("abcde", "1")
    assert fields == mask_pod("fghjk", "2")
    assert (fields["metadata.uid"], fields["spec.containers.b.image"]) == ("<uid of pod/web-*>", "b")


def test_a_varying_field_must_exist_and_stay_equal_to_its_copies():
    def build(secret, copy):
        return build_run(("secret/a", {"data.key": secret} if secret else {}), ("configmap/a", {"data.key": copy}))

    good_runs = [build("1" * 8, "1" * 8), build("2" * 8, "2" * 8)]
    assert list_texts(good_runs, build("3" * 8, "3" * 8)) == []
    assert list_texts(good_runs, build("", "3" * 8)) == ["secret/a: data.key is absent, expected a value"]
    [text] = list_texts(good_runs, build("3" * 8, "4" * 8))
    assert "in the good runs they are equal" in text


def test_random_names_are_learned_and_a_duplicate_is_found():
    good_runs = [build_run(("job/run-a1b2", {})), build_run(("job/run-c3d4", {}))]
    assert list_texts(good_runs, build_run(("job/run-e5f6", {}))) == []
    twice = build_run(("job/run-e5f6", {}), ("job/run-g7h8", {}))
    assert list_texts(good_runs, twice) == ["job/run-* #2 exists, but not in the good runs"]


def test_good_runs_with_different_objects_are_refused():
    with pytest.raises(ExploreError, match="only some have job/a after step 1"):
        learn_reference([build_run(("job/a", {})), build_run()])


@pytest.mark.parametrize(
    ("title", "fault", "is_found"),
    [
        ("job/a", Perturbation.OLD_LIST, True),
        ("job/b", Perturbation.OLD_LIST, False),
        ("job/b", Perturbation.CRASH, True),
    ],
)
def test_a_stale_read_may_only_cause_the_deletion_of_a_passing_object(title, fault, is_found):
    reference = learn_reference([build_run(("job/a", {}))] * 2)
    run = build_run(("job/a", {}), lifecycle=[(title, OWN_DELETION), (title, "deleted")])
    assert bool(compare_counts(reference, run.steps, fault)) is is_found


@pytest.mark.parametrize(
    ("pattern", "expected"),
    [("status", True), ("job/*:status.n", True), ("job/a:*", True), ("pod/*:status", False), ("stat", False)],
)
def test_a_pattern_ignores_a_field_of_matching_objects(pattern, expected):
    assert is_ignored([pattern], "job/a in shop", "status.n") is expected


def test_plans_cover_the_recurring_writes_and_the_reads_that_can_be_stale():
    def list_plans(cached_lists):
        both, one = (Write(1, "update", "/a", "job/a", fields) for fields in (("spec.x", "spec.y"), ("spec.x",)))
        reads = {"watches": {"pods."}, "cached_lists": cached_lists}
        runs = [build_run(writes=[both, one, Write(1, "create", name, name)], **reads) for name in "bc"]
        plans = build_plans([Step("apply", "a")], runs, learn_reference(runs), rare=False)
        assert len({plan.id for plan in plans}) == len(plans)
        return sorted((plan.perturbation, plan.nth) for plan in plans)

    expected = [*((name, nth) for name in ("crash", "lost", "rejected") for nth in (1, 2)), ("slow", 1)]
    assert list_plans(set()) == expected
    assert list_plans({"pods."}) == sorted([*expected, ("old", 1)])


@pytest.mark.parametrize(
    ("actions", "missed"),
    [(["apply", "delete", "apply"], [(2, 2), (2, 3)]), (["apply", "run"], [(2, 2)]), (["apply", "apply"], [])],
)
def test_the_operator_misses_two_steps_or_one_step_that_can_delete(actions, missed):
    runs = [RunResult([StepRecord(), *(StepRecord(changed={"pods."}) for _ in actions)])] * 2
    plans = build_plans([Step(action, "a") for action in actions], runs, learn_reference(runs), rare=False)
    assert [(plan.step, plan.last_step) for plan in plans] == missed
