"""What counts as a difference from the good runs, and which plans follow from them."""

import shlex

import pytest

from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.optional_fields import list_optional_fields, omit_field
from orchestrator.testing.explore.oracles import baseline
from orchestrator.testing.explore.oracles.counts import list_excess_events, list_lacking_events
from orchestrator.testing.explore.oracles.masking import Masker, is_ignored
from orchestrator.testing.explore.oracles.objects import compare_changes, compare_objects
from orchestrator.testing.explore.oracles.reference import learn_reference
from orchestrator.testing.explore.oracles.updates import compare_fresh_creation
from orchestrator.testing.explore.planning import build_plans, order_plans
from orchestrator.testing.explore.plans import Plan
from orchestrator.testing.explore.records import Lifecycle, ObjectState, Refusal, RunResult, StepRecord, Write
from orchestrator.testing.explore.sources import Step


def build_run(*objects, lifecycle=(), **fields):
    created = [(title, Lifecycle.CREATED) for title, *_ in objects]
    states = [ObjectState(*obj) for obj in objects]
    return RunResult([StepRecord(), StepRecord(states, [*created, *lifecycle], {"pods."})], **fields)


def build_history(*steps):
    """Each step has the content of its objects by kind. The operator has made all but the Shop."""
    records = [
        StepRecord(
            [
                Masker().mask_object({"apiVersion": "a/v1", "kind": kind, "metadata": {"name": "a"}} | content)
                for kind, content in step.items()
            ]
        )
        for step in ({}, *steps)
    ]
    writes = [Write(1, "create", "/a", f"{kind}/a") for step in steps for kind in step if kind != "shop"]
    return RunResult(records, writes=writes)


def list_texts(good_runs, run):
    reference = learn_reference(good_runs)
    return sorted(entry.text for entry in compare_objects(reference, 1, reference.index_objects(run.steps[1])))


def mask_pod(suffix, digit):
    metadata = {"name": f"web-{suffix}", "generateName": "web-", "resourceVersion": digit}
    metadata |= {"uid": "-".join(digit * size for size in (8, 4, 4, 4, 12))}
    metadata |= {"creationTimestamp": f"2026-01-0{digit}T00:00:00Z", "annotations": {"peer": f"10.0.0.{digit}:80"}}
    containers = [{"name": "a", "image": "a"}, {"name": "b", "image": "b"}][:: 1 if digit == "1" else -1]
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata}
    pod["spec"] = {"nodeName": f"node-{digit}", "containers": containers}
    masker = Masker()
    masker.learn(pod)
    return masker.mask_object(pod).fields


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
    ("title", "is_stale", "is_found"), [("job/a", True, True), ("job/b", True, False), ("job/b", False, True)]
)
def test_a_stale_read_may_only_cause_the_deletion_of_a_passing_object(title, is_stale, is_found):
    reference = learn_reference([build_run(("job/a", {}))] * 2)
    run = build_run(("job/a", {}), lifecycle=[(title, Lifecycle.DELETED_BY_OPERATOR), (title, Lifecycle.DELETED)])
    assert any(list_excess_events(reference, run.steps, is_stale=is_stale)) is is_found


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
        return sorted((plan.kind, getattr(plan.fault, "nth", 1)) for plan in plans)

    expected = [
        *((name, nth) for name in ("crash", "early", "lost", "rejected") for nth in (1, 2)),
        ("restart", 1),
        ("slow", 1),
    ]
    assert list_plans(set()) == expected
    assert list_plans({"pods."}) == sorted([*expected, ("old", 1)])


@pytest.mark.parametrize(
    ("actions", "missed"),
    [(["apply", "delete", "apply"], [(2, 2), (2, 3)]), (["apply", "run"], [(2, 2)]), (["apply", "apply"], [])],
)
def test_the_operator_misses_two_steps_or_one_step_that_can_delete(actions, missed):
    runs = [RunResult([StepRecord(), *(StepRecord(changed={"pods."}) for _ in actions)])] * 2
    plans = build_plans([Step(action, "a") for action in actions], runs, learn_reference(runs), rare=False)
    assert [(plan.step, plan.fault.last_step) for plan in plans if plan.kind == "missed"] == missed


def test_each_kind_and_each_object_gets_a_plan_before_any_gets_a_second():
    plans = [Plan(f"{kind}-{n}", "", target=name) for kind in ("crash", "lost", "read") for name in "abc" for n in "12"]
    pairs = [(plan.kind, plan.target) for plan in order_plans(plans)]
    assert pairs[:3] == [("crash", "a"), ("read", "b"), ("lost", "c")]
    assert (len(set(pairs[:9])), len(pairs)) == (9, 18)


@pytest.mark.parametrize(
    "names",
    [("job/run1201", "job/run1275", "job/run1320"), ("role/a:b-x1-c in n", "role/a:b-y2-c in n", "role/a:b-z3-c in n")],
)
def test_the_suggested_option_also_ignores_the_name_of_the_next_run(names):
    with pytest.raises(ExploreError) as raised:
        learn_reference([build_run((name, {})) for name in names[:2]])
    option, pattern = shlex.split(str(raised.value).partition(" add ")[2])
    assert (option, is_ignored([pattern], names[2], ""), is_ignored([pattern], "job/other", "")) == (
        "--ignore",
        True,
        False,
    )


def test_a_field_with_a_colon_or_brackets_can_be_ignored():
    assert is_ignored(["role/a:b:status.db:80[0]"], "role/a:b", "status.db:80[0]")


@pytest.mark.parametrize(
    ("part", "template", "notes"),
    [
        ("data", "password{}", [False]),
        ("data", "00000000-0000-0000-0000-00000000000{}", [False]),
        ("data", "2026-01-0{}T00:00:00Z", [True]),
        ("data", "179000000{}", [True]),
        ("status", "process{}", [True]),
        ("status", "2026-01-0{}T00:00:00Z", []),
        ("data", "10.0.0.{}", []),
    ],
)
@pytest.mark.parametrize(("good", "bad"), [(("11", "22"), "34"), (("12", "34"), "55")])
def test_a_generated_value_stays_or_changes_as_in_the_good_runs(part, template, notes, good, bad):
    def build(digits):
        return build_history(*({"map": {part: {"key": template.format(digit)}}} for digit in digits))

    def compare(digits):
        snapshots = map(reference.index_objects, build(digits).steps[1:])
        return [entry.is_note for entry in compare_changes(reference, range(2, 3), *snapshots)]

    reference = learn_reference(list(map(build, good)))
    assert (compare(good[1]), compare(bad)) == ([], notes)


@pytest.mark.parametrize(
    ("template", "good", "bad", "text"),
    [("10.0.0.{}", ("11", "11"), "12", "they are equal"), ("password{}", ("12", "34"), "55", "they differ")],
)
def test_two_fields_are_equal_or_differ_as_in_the_good_runs(template, good, bad, text):
    def build(digits):
        return build_history({"map": {"data": dict(zip("ab", map(template.format, digits), strict=True))}})

    [found] = list_texts(list(map(build, good)), build(bad))
    assert found.endswith(text)


def test_the_observed_generation_must_catch_up():
    def build(generation, observed):
        metadata = {"name": "a", "generation": generation}
        return build_history({"shop": {"metadata": metadata, "status": {"observedGeneration": observed}}})

    assert list_texts([build(2, 2)] * 2, build(3, 3)) == []
    assert len(list_texts([build(2, 2)] * 2, build(3, 2))) == 1


@pytest.mark.parametrize(("replacements", "is_found"), [(0, True), (1, False)])
def test_a_pod_must_be_replaced_but_two_rollouts_may_merge(replacements, is_found):
    good, run = (build_history({"pod": {}}, {"pod": {}}) for _ in range(2))
    replacement = [("pod/a", Lifecycle.DELETED), ("pod/a", Lifecycle.CREATED)]
    good.steps[2].lifecycle, run.steps[2].lifecycle = replacement * 2, replacement * replacements
    assert any(list_lacking_events(learn_reference([good] * 2), run.steps)) is is_found


def test_the_repetition_of_a_job_with_a_ttl_is_a_note():
    good, run = (build_run(lifecycle=[("job/a", Lifecycle.CREATED)] * count) for count in (1, 2))
    run.steps[1].expiring = {"job/a"}
    [difference] = list_excess_events(learn_reference([good] * 2), run.steps, is_stale=False)
    assert difference.is_note


@pytest.mark.parametrize(
    ("before", "updated", "notes"),
    [
        ({"data": {"mode": "on"}}, {"data": {"mode": "on"}}, [False]),
        ({"data": {"initial": "1"}}, {"data": {"initial": "1"}}, [True]),
        ({"status": {"mode": "on"}}, {"status": {"mode": "on"}}, [True]),
        ({}, {"status": {"upgrades": 1}}, []),
        ({"data": {"mode": "on"}}, {}, []),
    ],
)
def test_an_update_fails_only_if_a_removed_setting_stays(before, updated, notes):
    good = build_history({"shop": {"spec": {"mode": "on"}}, "map": before}, {"shop": {}, "map": updated})
    reference = learn_reference([good] * 2)
    fresh = reference.index_objects(build_history({"shop": {}, "map": {}}).steps[1])
    assert [entry.is_note for entry in compare_fresh_creation(reference, 2, fresh)] == notes


def test_an_operator_that_only_records_its_failure_has_achieved_nothing():
    writes = [Write(1, "patch", "/shops/a/status", "shop/a", ("status.phase",))]
    baseline.check_achievement(RunResult(writes=writes))
    for run, cause in [
        (RunResult(writes=[Write(0, "create", "/a", "map/a")]), "it has changed no object"),
        (RunResult(writes=writes, refusals={Refusal("create", "services", "bad port")}), "create services: bad port"),
        (RunResult(writes=writes, output="KeyError: 'size'\n"), "KeyError: 'size'"),
    ]:
        with pytest.raises(ExploreError, match=cause):
            baseline.check_achievement(run)


@pytest.mark.parametrize(("finalizer", "is_stuck"), [("example.com/a", True), ("kubernetes.io/pvc-protection", False)])
def test_a_deletion_that_waits_for_the_operator_is_stuck(finalizer, is_stuck):
    run = build_history({"shop": {"metadata": {"name": "a", "deletionTimestamp": "now", "finalizers": [finalizer]}}})
    assert any(baseline.list_stuck_deletions(run.steps[1])) is is_stuck


def test_only_fields_without_requirement_and_default_are_omitted():
    ports = {"items": {"properties": {"name": {}}}}
    spec = {"required": ["ports"], "properties": {"ports": ports, "size": {"default": 1}, "free": {}}}
    version = {"name": "v1", "schema": {"openAPIV3Schema": {"properties": {"spec": spec}}}}
    definition = {
        "kind": "CustomResourceDefinition",
        "spec": {"group": "a", "names": {"kind": "A"}, "versions": [version]},
    }
    sample = {"apiVersion": "a/v1", "kind": "A", "spec": {"ports": [{"name": "b"}], "size": 2, "free": {"c": 1}}}
    step = Step("apply", "a", [sample])
    fields = list_optional_fields([step, step], [definition])
    expected = [(("free",), True), (("free", "c"), False), (("ports", 0, "name"), True)]
    assert [(field.path[1:], field.is_declared) for field in fields] == expected
    assert (omit_field(step, fields[2]).objects[0]["spec"]["ports"], sample["spec"]["ports"]) == ([{}], [{"name": "b"}])


def test_a_needless_creation_during_a_deletion_is_noted_and_not_expected():
    good, run = (build_history({"shop": {}, "map": {}}, {}) for _ in range(2))
    good.steps[2].lifecycle = [("map/a", Lifecycle.CREATED)]
    reference = learn_reference([good] * 2)
    assert baseline.list_notes(good, reference) == ["the operator creates map/a again while step 2 removes it"]
    assert not any(list_lacking_events(reference, run.steps))


def test_an_untouched_object_of_the_setup_is_not_called_missing():
    changed = build_run(("deployment/web", {"spec.replicas": "0"}, {}, "changed"))
    assert list_texts([changed] * 2, build_run()) == ["deployment/web is not changed"]
    assert list_texts([build_run()] * 2, changed) == ["deployment/web is changed, but not in the good runs"]
