"""The virtual machine, and the fixtures that these tests share with the end-to-end tests."""

import contextlib

import pytest

from tests.e2e.binaries import skip_unavailable
from tests.e2e.conftest import containerd, newest_kubectl, runtime
from tests.engines import vm
from tests.engines.root import find_missing_requirement

__all__ = ["containerd", "newest_kubectl", "runtime"]


@pytest.fixture(scope="session")
def machine():
    if reason := find_missing_requirement():
        skip_unavailable(reason)
    with contextlib.nullcontext(vm.VirtualMachine()) if vm.is_running() else vm.boot_machine() as machine:
        assert machine.run("stat --file-system --format=%T /sys/fs/cgroup") == "cgroup2fs\n"
        yield machine
