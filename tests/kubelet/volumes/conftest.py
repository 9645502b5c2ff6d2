from tests.kubelet.volumes.harness import node  # noqa: F401 - a fixture
from tests.kubelet.volumes.signer import signer  # noqa: F401 - a fixture
