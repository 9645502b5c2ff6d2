"""The daemon on which recordings of a real kubelet are replayed."""

import pytest

from tests.e2e.daemon import Daemon


@pytest.fixture
def daemon(runtime, newest_kubectl, tmp_path_factory):
    daemon = Daemon(tmp_path_factory.mktemp("podium"), runtime, newest_kubectl)
    config = daemon.data_dir / "podium.yaml"
    config.write_text("images: {busybox: [busybox]}")
    daemon.up("--config", str(config))
    yield daemon
    daemon.down("--grace-period", "0")
