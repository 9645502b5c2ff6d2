from tests.kubelet.eviction.harness import node  # noqa: F401 - a fixture
