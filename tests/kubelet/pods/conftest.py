from tests.kubelet.pods.harness import idle_node, node  # noqa: F401 - fixtures
