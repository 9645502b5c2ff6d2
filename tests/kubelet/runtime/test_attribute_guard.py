"""The answer to a pod's change of a file that the shim cannot open."""

import errno
import os
from types import SimpleNamespace

import pytest

from orchestrator.kubelet.runtime.process.interception.attributes import AttributeGuard


@pytest.mark.parametrize(
    ("is_root", "number", "answer"),
    [(True, errno.EACCES, None), (False, errno.EACCES, -errno.EACCES), (True, errno.ENOENT, -errno.ENOENT)],
)
def test_a_call_goes_on_unchecked_only_if_root_may_not_inspect_the_caller(is_root, number, answer):
    def fail(place, open_file):
        raise OSError(number, os.strerror(number))

    call = SimpleNamespace(name="chmod", arguments=[1, 0o600], read_path=lambda position: "/etc/hosts", inspect=fail)
    assert AttributeGuard([], is_root=is_root).decide(call) == answer
