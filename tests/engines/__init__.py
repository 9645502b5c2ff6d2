"""Tests on the engines, kernel and systemd of Debian unstable. They need root on Debian or Ubuntu, and ``mmdebstrap``.

- ``root``: installs Debian unstable into ``.cache/engines``, and runs commands in that root file system.
- ``__main__``: ``make test-engines`` starts Docker and Podman in that root, and runs the pod tests there.
- ``test_registry``: pulls from a real registry with each engine.
- ``vm``: boots the same root with QEMU.
- ``measure_runtime``: runs in the virtual machine, and measures limits, usage and OOM kills.
- ``test_vm`` and ``test_vm_rootless``: ``make test-vm`` tests what needs systemd and cgroup v2.
"""
