from tests.kubelet.volumes.signer import signer  # noqa: F401 - a fixture
