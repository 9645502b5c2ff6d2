from tests.kubelet.garbage.harness import engine  # noqa: F401 - a fixture
