"""What the functions of users return is carried out, or refused with an error that names the function."""

from collections import deque
from datetime import timedelta

import numpy as np
import pytest
from structlog.testing import capture_logs

from actors import StartFailed
from orchestrator import Apply, Behaviour, Cluster, Controller, Delete, Emit, RequeueAfter, RequeueAt, Rule, SetStatus
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.controllers.framework.actions import list_actions
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.scheduler.configuration import API_VERSION, KIND, read
from orchestrator.scheduler.framework import Block, Filter, Scope, Score
from orchestrator.scheduler.profiles.checked_results import add_result_checks

DATA = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "data"}}
POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "web"},
    "spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "web:1"}]},
}
BACKUP = Apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "backup"}}, owned=False)
EMIT, REQUEUE = Emit("Reason", "message"), RequeueAfter(timedelta(seconds=5))


async def return_later(*_):
    return REQUEUE


async def yield_later():
    yield REQUEUE


def yield_and_return():
    yield BACKUP
    return REQUEUE


@pytest.mark.parametrize("container", [tuple, list, iter, deque, lambda items: (item for item in items)])
def test_any_iterable_of_actions_is_listed_in_order(container):
    assert list_actions(container([EMIT, None, REQUEUE]), "plan") == [EMIT, REQUEUE]


def test_none_one_action_and_a_set_are_listed():
    assert [list_actions(result, "plan") for result in (None, EMIT, {EMIT})] == [[], [EMIT], [EMIT]]


@pytest.mark.parametrize(
    ("make_result", "message"),
    [
        (lambda: "", "found the str ''"),
        (dict, "found the dict"),
        (lambda: False, "found the bool False"),
        (lambda: RequeueAfter, "found the type"),
        (lambda: [EMIT, DATA], "an action at index 1, found the dict"),
        (lambda: (EMIT, [REQUEUE]), "an action at index 1, found the list"),
        (lambda: [return_later()], "use def instead of async def"),
        (return_later, "use def instead of async def"),
        (yield_later, "use def instead of async def"),
        (yield_and_return, "a generator must yield its results"),
        (lambda: Apply({"metadata": {}}), "Apply expects a dict with apiVersion and kind"),
        (lambda: Delete(None), "Delete expects an observed object, found None"),
        (lambda: SetStatus("Ready"), "SetStatus expects a dict"),
        (lambda: RequeueAt(5), "RequeueAt expects a datetime"),
        (lambda: RequeueAfter(5), "RequeueAfter expects a timedelta, found the int 5"),
    ],
)
def test_any_other_result_of_a_plan_is_an_error(make_result, message):
    with pytest.raises(TypeError, match=f"^Mine.plan: .*{message}"):
        list_actions(make_result(), "Mine.plan")


@pytest.mark.parametrize(
    ("make_result", "is_valid"),
    [(lambda: [BACKUP, REQUEUE], True), (lambda: [BACKUP, "wait"], False)],
)
async def test_the_finalizer_stays_and_an_invalid_cleanup_performs_nothing(make_result, is_valid, capsys):
    class Archiver(Controller, kind="configmaps"):
        owns = "secrets"
        finalizer = "example.com/backup"

        def plan(self, obj, observed, now):
            assert observed.secret is None

        def cleanup(self, obj, observed, now):
            return make_result()

    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.run(Archiver)
        await cluster.apply(DATA)
        await cluster.advance(1)
        await cluster.delete("configmap/data")
        await cluster.advance(1)
        assert (await cluster.get("configmap/data")).metadata.finalizers == [Archiver.finalizer]
        assert (await cluster.find("secret/backup") is not None) == is_valid
    assert ("Archiver.cleanup: expected" in capsys.readouterr().out) != is_valid


async def test_the_earliest_requeue_counts():
    calls = []

    class Poller(Controller, kind="secrets"):
        def plan(self, obj, observed, now):
            calls.append(now)
            return REQUEUE, RequeueAfter(timedelta(hours=1))

    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.run(Poller)
        await cluster.apply(BACKUP.object)
        await cluster.advance(11)
    assert len(calls) == 3


async def test_a_controller_with_cleanup_and_no_finalizer_is_refused():
    class Archiver(Controller, kind="secrets"):
        def plan(self, obj, observed, now):
            return None

        def cleanup(self, obj, observed, now):
            return None

    async with Cluster(nodes=0, clock="virtual") as cluster:
        with pytest.raises(StartFailed, match=r"Archiver\.cleanup is never called without a finalizer"):
            await cluster.run(Archiver)


@pytest.mark.parametrize("result", [None, REQUEUE])
async def test_watches_keys_and_outcomes_of_a_reconciler_are_understood_or_refused(result, capsys):
    keys = set()

    class Mine(Controller, kind=CONFIGMAPS):
        def watches(self):
            yield WatchedKind(CONFIGMAPS, lambda old, new: new.key if new.name == "data" else None)

        async def reconcile(self, key):
            keys.add(key)
            return result

    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.run(Mine)
        await cluster.apply(DATA)
        await cluster.advance(1)
    assert keys == {"default/data"}
    assert ("Mine.reconcile: expected an Outcome, found the RequeueAfter" in capsys.readouterr().out) == (
        result is not None
    )


async def test_a_goal_that_is_a_coroutine_function_is_refused():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        with pytest.raises(TypeError, match="use def instead of async def"):
            await cluster.wait("namespace/default", return_later)


async def test_a_container_whose_coroutine_returns_no_exit_code_crashes():
    async with Cluster(clock="virtual", behaviours=[Rule(Behaviour(play=return_later))]) as cluster:
        await cluster.apply(POD)
        pod = await cluster.wait("pod/web", "phase=Failed")
    assert pod.status.containerStatuses[0].state.terminated.exitCode == 1


@pytest.mark.parametrize("wrap", [lambda block: block, lambda block: iter([block])])
async def test_a_scheduler_plugin_may_return_lists_iterators_and_one_block(wrap):
    class Mine(Filter, Score):
        name, weight, scope = "Mine", 100, Scope.STATIC

        def blocks(self, shape, nodes):
            return wrap(Block([name == "node-1" for name in nodes.names()], "node(s) were reserved"))

        def score(self, shape, nodes):
            return [{"node-1": 100, "node-3": 50}.get(name, 0) for name in nodes.names()]

    scheduler = read({"apiVersion": API_VERSION, "kind": KIND}, offers={"Mine": lambda: Mine})
    async with Cluster(nodes=3, clock="virtual", scheduler=scheduler) as cluster:
        await cluster.apply(POD)
        assert (await cluster.wait("pod/web")).spec.nodeName == "node-3"


@pytest.mark.parametrize(
    ("method", "function"),
    [
        ("applies", return_later),
        ("refuses", lambda *_: True),
        ("blocks", lambda *_: np.array([True])),
        ("score", lambda *_: None),
        ("score", lambda *_: [0.5]),
    ],
)
def test_any_other_result_of_a_scheduler_plugin_is_an_error(method, function):
    plugin = type("Mine", (Filter, Score), {"blocks": None, "score": None, method: function})()
    add_result_checks(plugin)
    with pytest.raises(TypeError, match=f"^Mine.{method}: expected"):
        getattr(plugin, method)(None, None)


async def test_an_owned_object_in_another_namespace_is_refused():
    class Copier(Controller, kind="configmaps"):
        def plan(self, obj, observed, now):
            secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "copy", "namespace": "kube-public"}}
            return [Apply(secret), BACKUP] if obj.name == "data" else None

    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.run(Copier)
        await cluster.apply(DATA)
        with capture_logs() as entries:
            await cluster.advance(5)
        assert await cluster.list("secrets", namespace=None) == []
        assert "pass owned=False" in str(entries)
