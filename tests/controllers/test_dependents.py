"""Summaries that follow changes, compared with summaries that are built from the whole cache."""

from random import Random

import pytest

from orchestrator.apimachinery.encoded import encode
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.cache import MutableCache
from orchestrator.client.kinds import PODS
from orchestrator.controllers.framework.dependents import DependentsTracker
from orchestrator.controllers.framework.sorted_sets import RangeSet
from orchestrator.controllers.jobs.cronjob_plan import CronJobMembers
from orchestrator.controllers.jobs.members import JobMembers
from orchestrator.controllers.jobs.pod import COMPLETION_INDEX_KEY, TRACKING_FINALIZER
from orchestrator.controllers.workloads.daemonset_plan import DaemonSetSnapshot
from orchestrator.controllers.workloads.daemonset_pod import DaemonSetInfo
from orchestrator.controllers.workloads.replicaset import ReplicaSetMembers
from orchestrator.controllers.workloads.statefulset_members import StatefulSetMembers
from tests.controllers.views import view

NOW = 1_700_000_000.0
SELECTOR = from_label_selector({"matchLabels": {"app": "web"}})
NODES = {name: (position, view({"metadata": {"name": name}})) for position, name in enumerate("cab")}
ARGUMENTS = {
    ReplicaSetMembers: lambda seconds: (SELECTOR, seconds, {"controller-revision-hash": "new"}),
    StatefulSetMembers: lambda seconds: ("web", SELECTOR, seconds),
    DaemonSetSnapshot: lambda seconds: (DaemonSetInfo(SELECTOR, {}, [], True, 0, 1, seconds, ""),),
    JobMembers: lambda seconds: (SELECTOR, True, seconds > 5, True),
    CronJobMembers: lambda seconds: (),
}
PENDING_WORK = ("unchecked_claims", "expected")


def build_dependent(random, name, now):
    """An object with the fields of both a pod and a Job."""

    def choose(usual, *others):
        return usual if random.random() < 0.8 else random.choice(others)

    since = rfc3339(now + random.choice([0, -4, -20, -20, 3605]))
    metadata = {
        "name": name,
        "uid": f"{name}/{choose(1, 2)}",
        "labels": {"app": choose("web", "other"), "controller-revision-hash": random.choice(["old", "new"])},
        "annotations": {COMPLETION_INDEX_KEY: random.choice("012345x")},
        "ownerReferences": [{"uid": choose("own", "other"), "controller": choose(True, False)}],
        "finalizers": choose([TRACKING_FINALIZER], []),
        "deletionTimestamp": choose(None, since),
    }
    status = {
        "phase": choose("Running", "Pending", "Succeeded", "Failed"),
        "conditions": [
            {"type": "Ready", "status": choose("True", "False"), "lastTransitionTime": since},
            {"type": random.choice(["Complete", "Failed", "Suspended"]), "status": "True"},
        ],
        "containerStatuses": [{"restartCount": choose(0, 1)}],
        "startTime": since,
        "completionTime": since,
    }
    return {"metadata": metadata, "spec": {"nodeName": random.choice(["", *"abcd"])}, "status": status}


def read_summary(summary, revision):
    if isinstance(summary, StatefulSetMembers):
        summary.set_update_revision(revision)
    if isinstance(summary, DaemonSetSnapshot):
        summary.classify_nodes(revision, NODES.keys, NODES.get)
    fields = {name: value for name, value in vars(summary).items() if name not in PENDING_WORK}
    return {name: list(value) if isinstance(value, RangeSet) else value for name, value in fields.items()}


@pytest.mark.parametrize("create", ARGUMENTS)
def test_a_refreshed_summary_equals_a_new_summary(create):
    random, cache, now, backup = Random(1), MutableCache(PODS), NOW, []
    tracker = DependentsTracker(PODS, {PODS.label: cache})
    for revision in range(1, 600):
        name, cache.revision = f"web-{random.choice([*range(10), '01', 'x'])}", revision
        if revision % 150 == 0:  # The store is restored.
            changes = cache.replace(backup, revision - 1)
        elif random.random() < 0.2:
            changes = [cache.remove(name, revision)]
        else:
            changes = [cache.put(encode(build_dependent(random, name, now), revision))]
        if revision % 70 == 0:  # The informer crashes before it reports the change.
            changes, cache.relisted_at, backup = [], revision, [item.encoded for item in cache.list()]
        for change in filter(None, changes):
            tracker.record_change(change.old, change.new)
        now += -10 if revision % 90 == 0 else random.choice([0, 1])
        if random.random() < 0.5:
            arguments, template = ARGUMENTS[create](5 + revision // 320), ["old", "new"][revision // 110 % 2]
            refreshed = tracker.refresh("web", ("own",), now, create, *arguments)
            rebuilt = create(*arguments).load(cache.by_owner("own"), now)
            assert read_summary(refreshed, template) == read_summary(rebuilt, template), revision


def test_a_summary_is_reused_until_an_update_fails():
    cache = MutableCache(PODS)
    tracker = DependentsTracker(PODS, {PODS.label: cache})
    arguments = "web", ("own",), NOW, ReplicaSetMembers, None, 0, {}
    summary = tracker.refresh(*arguments)
    assert tracker.refresh(*arguments) is summary
    metadata = {"name": "web", "ownerReferences": [{"uid": "own", "controller": True}]}
    tracker.record_change(None, view({"metadata": metadata, "spec": {}, "status": {"phase": 1}}))
    with pytest.raises(Exception, match="phase"):
        tracker.refresh(*arguments)
    assert not tracker.refresh(*arguments).members
