"""One contract for the async, the blocking and the two shared forms of a cluster."""

import inspect
import multiprocessing
from contextlib import AsyncExitStack

import pytest

from orchestrator.client.kinds import NODES
from orchestrator.embedding.errors import NotServed
from orchestrator.testing.shared import NamespacedCluster
from podium import Behaviour, Cluster, Controller, Rule, StatusError, Unmet
from tests.embedding.manifests import POD, WEB
from tools import proxy_members
from tools.proxy_members import list_public_members

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


class Extended(Cluster):
    async def count_pods(self):
        return len(await self.list("pods"))


@pytest.fixture(params=["async", "blocking", "shared async", "shared blocking"])
def form(request):
    return request.param


@pytest.fixture
async def cluster(form):
    if form == "async":
        async with Extended(nodes=2, clock="virtual") as started:
            yield started
        return
    with Extended.start(nodes=2, clock="virtual") as blocking:
        yield blocking if form == "blocking" else NamespacedCluster(blocking, "test", awaited="async" in form)


@pytest.fixture
def finish(form):
    """Returns the result of a call, which must be a coroutine in exactly the async forms."""

    async def finish_call(result):
        assert inspect.iscoroutine(result) == ("async" in form)
        return await result if "async" in form else result

    return finish_call


def test_the_generated_members_are_current():
    assert proxy_members.MODULE.read_text() == proxy_members.render_module(), "run `make reference`"


async def test_every_member_exists_with_the_same_arguments(cluster):
    for name in list_public_members(Cluster) - {"__aenter__", "__aexit__", "start"}:
        member = getattr(cluster, name)
        if inspect.isfunction(definition := getattr(Cluster, name)):
            expected = list(inspect.signature(definition).parameters.values())[1:]
            assert list(inspect.signature(member).parameters.values()) == expected, name
    assert cluster.node_names() == ["node-1", "node-2"]
    assert cluster.virtual
    with pytest.raises(NotServed):
        cluster.kubeconfig(namespace="other")


async def test_every_verb_uses_the_namespace_of_the_cluster(cluster, form, finish):
    changes = cluster.watch("pods")
    [pod] = await finish(cluster.apply(POD))
    assert pod.metadata.namespace == cluster.namespace == ("test" if "shared" in form else "default")
    await finish(cluster.wait("pod/one"))
    assert await finish(cluster.why("pod/one")) == ""
    await finish(cluster.patch("pod/one", {"metadata": {"labels": {"tier": "front"}}}))
    assert await finish(cluster.list("pods", tier="front")) == [await finish(cluster.get("pod/one"))]
    assert await finish(cluster.count_pods()) == 1
    await finish(cluster.delete("pod/one", grace_seconds=0))
    assert await finish(cluster.find("pod/one")) is None
    with pytest.raises(StatusError, match="not found"):
        await finish(cluster.get("pod/one"))
    first = await anext(changes) if "async" in form else next(changes)
    assert (first.type, first.object) == ("ADDED", pod)
    await finish(changes.aclose() if "async" in form else changes.close())
    assert not [path for path in cluster.system.cells if "queueing" in path]
    cluster.namespace = "kube-system"
    assert (await finish(cluster.apply(POD)))[0].metadata.namespace == "kube-system"


async def test_time_faults_behaviours_and_controllers_take_effect(cluster, finish):
    seen = set()

    class Observer(Controller, kind="pods"):
        def plan(self, obj, observed, now):
            seen.add(obj.name)

    await finish(cluster.run(Observer))
    cluster.behave(Rule(Behaviour(start_seconds=100)))
    await finish(cluster.faults.kill("node-1"))
    await finish(cluster.apply(POD))
    with pytest.raises(Unmet):
        await finish(cluster.wait("pod/one", timeout=1))
    await finish(cluster.advance(minutes=2))
    assert (await finish(cluster.wait("pod/one", timeout=1))).spec.nodeName == "node-2"
    assert cluster.age() > 120
    assert (seen, cluster.off, cluster.faults.off) == ({"one"}, {"node-1"}, {"node-1"})
    await finish(cluster.revive("node-1"))
    assert not cluster.off
    assert len((await finish(cluster.client.list(NODES))).items) == 2


async def test_a_fork_has_the_form_and_the_namespace_of_its_source(cluster, form, finish):
    await finish(cluster.apply(WEB))
    await finish(cluster.settle())
    async with AsyncExitStack() as stack:
        copy = await finish((stack.enter_async_context if "async" in form else stack.enter_context)(cluster.fork()))
        await finish(copy.delete("deployment/web"))
        assert await finish(copy.changes())
        assert copy.skipped == []
    assert await finish(cluster.find("deployment/web"))


def test_a_blocking_call_that_could_never_return_is_refused():
    with Cluster.start(clock="virtual") as cluster, pytest.raises(RuntimeError, match="a goal of wait"):
        cluster.wait("node/node-1", lambda node: cluster.list("pods"))
    with pytest.raises(RuntimeError, match="the cluster has stopped"):
        cluster.list("pods")
    assert cluster.list_requests() == []


@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
def test_a_forked_process_is_refused_and_keeps_no_lock(tmp_path):
    def call_cluster():
        with pytest.raises(RuntimeError, match="parent process"):
            cluster.list("pods")
        may_exit.wait()

    context = multiprocessing.get_context("fork")
    child, may_exit = context.Process(target=call_cluster, daemon=True), context.Event()
    with Cluster.start(nodes=0, data_dir=tmp_path) as cluster:
        child.start()
    Cluster.start(nodes=0, data_dir=tmp_path).stop()
    may_exit.set()
    child.join(30)
    assert child.exitcode == 0


def test_a_shared_test_frees_its_node_ports_at_once():
    spec = {"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}
    with Cluster.start(nodes=0, clock="virtual") as shared:
        shared.faults.delay(5, "*:namespace-controller")
        for namespace in ("first", "second"):
            tenant = NamespacedCluster(shared, namespace, awaited=False)
            assert tenant.apply({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec})
            tenant.delete_own_namespace()
