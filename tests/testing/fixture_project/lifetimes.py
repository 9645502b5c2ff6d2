"""A user's tests, whose fixtures prepare the cluster and clean up. ``test_fixtures.py`` runs them with each runner."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest

from orchestrator.client.kinds import NODES
from podium import Cluster

pytestmark = pytest.mark.cluster(nodes=1)
both_kinds = pytest.mark.parametrize("kind", ["own", pytest.param("shared", marks=pytest.mark.cluster(shared=True))])


def secret(name):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}}


def list_names(objects):
    return [obj.metadata.name for obj in objects]


@pytest.fixture
def anyio_backend():
    return "asyncio"


@pytest.fixture
def blocking(cluster, kube_client):
    cluster.apply(secret("blocking"))
    yield
    cluster.delete("secret/blocking")
    assert cluster.find("secret/blocking") is None
    assert kube_client.list(NODES).items


@pytest.fixture
async def awaiting(cluster):
    assert cluster.node_names() == ["node-1"]
    await cluster.apply(secret("awaiting"))
    yield
    await cluster.delete("secret/awaiting")


@pytest.fixture
def changes(cluster):
    with cluster.watch("secrets") as watch:
        yield watch


@pytest.fixture
def create_secret(cluster):
    return lambda name: cluster.apply(secret(name))


@both_kinds
async def test_an_async_test_has_both_kinds_of_fixtures(changes, blocking, awaiting, create_secret, cluster, kind):
    await create_secret("made")
    assert list_names(await cluster.list("secrets")) == ["awaiting", "blocking", "made"]
    assert (await anext(changes)).object.metadata.name == "blocking"


async def test_an_async_test_has_the_cluster_on_its_own_loop(awaiting, cluster):
    assert isinstance(cluster, Cluster)
    assert cluster.system.loop is asyncio.get_running_loop()


@pytest.mark.cluster(seed=7)
async def test_a_seeded_test_has_fixtures(awaiting, blocking, cluster):
    assert asyncio.get_running_loop().seed == 7
    assert len(await cluster.list("secrets")) == 2


@pytest.fixture
def over_https(cluster, kubeconfig):
    import lightkube
    from lightkube.resources.core_v1 import Secret

    client = lightkube.Client(lightkube.KubeConfig.from_file(kubeconfig))
    with ThreadPoolExecutor(1) as pool:
        pool.submit(cluster.apply, secret("thread")).result()
    client.create(Secret.from_dict(secret("https")))
    assert cluster.get("secret/https")
    yield
    client.delete(Secret, "https")


async def test_a_synchronous_fixture_uses_a_blocking_client(over_https, awaiting, cluster):
    assert list_names(await cluster.list("secrets")) == ["awaiting", "https", "thread"]


class TestSynchronousOverride:
    @pytest.fixture
    def cluster(self, cluster):
        cluster.apply(secret("project"))
        yield cluster
        cluster.delete("secret/project")

    def test_blocking(self, cluster):
        assert cluster.get("secret/project")

    async def test_async(self, cluster):
        assert await cluster.get("secret/project")


class TestAsyncOverride:
    @pytest.fixture
    async def cluster(self, cluster):
        [self.secret] = await cluster.apply(secret("project"))
        return {"wrapped": cluster}

    async def test_async(self, cluster):
        assert await cluster["wrapped"].get("secret/project") == self.secret


class TestReplacement:
    @pytest.fixture
    async def cluster(self):
        async with Cluster(nodes=2, serve=True) as started:
            yield started

    async def test_async(self, cluster, kubeconfig, kube_client):
        assert kubeconfig.read_text() == cluster.kubeconfig()
        assert len((await kube_client.list(NODES)).items) == 2


class TestNeedsPytestAsyncio:
    @pytest.fixture
    def pending(self, cluster):
        return cluster.apply(secret("pending"))

    @pytest.fixture
    def completed(self, cluster):
        return cluster.system.loop.run_until_complete(cluster.apply(secret("completed")))

    async def test_a_synchronous_fixture_may_pass_coroutines_on(self, pending, completed, blocking):
        assert list_names([*completed, *await pending]) == ["completed", "pending"]

    async def test_the_fixture_is_requested_during_the_test(self, request):
        assert list_names(await request.getfixturevalue("cluster").list("nodes")) == ["node-1"]

    @both_kinds
    def test_a_blocking_test_has_both_kinds_of_fixtures(self, blocking, awaiting, cluster, kind):
        assert list_names(cluster.list("secrets")) == ["awaiting", "blocking"]

    @pytest.fixture
    async def not_awaiting(self, cluster):
        cluster.apply(secret("released"))

    def test_an_async_fixture_of_a_blocking_test_need_not_await(self, not_awaiting, cluster):
        assert cluster.get("secret/released")
