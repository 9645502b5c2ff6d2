"""The start of a pod's shim."""

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.pod_files import start_shim


def test_a_shim_that_records_no_pid_fails_its_sandbox(tmp_path):
    with pytest.raises(RuntimeFailure, match="has not recorded its pid"):
        start_shim(tmp_path, ["true"])
