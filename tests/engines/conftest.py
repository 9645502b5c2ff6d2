"""The fixtures that these tests share with the end-to-end tests."""

from tests.e2e.conftest import containerd, newest_kubectl, runtime

__all__ = ["containerd", "newest_kubectl", "runtime"]
