"""Keeps half-closed TCP connections in the kernel's connection tracking for as long as kube-proxy does. Blocking."""

from pathlib import Path

from actors.log import Log

CLOSE_WAIT_SYSCTL = Path("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait")
KERNEL_SECONDS, KUBE_PROXY_SECONDS = "60", "3600"

log = Log(name="orchestrator.network")


def extend_close_wait_timeout(sysctl: Path) -> None:
    """A reply that comes after the timeout is no longer translated. A value that an administrator has set stays."""
    try:
        if sysctl.read_text().strip() == KERNEL_SECONDS:
            sysctl.write_text(KUBE_PROXY_SECONDS)
    except OSError as error:
        log.info("half-closed connections keep the kernel's timeout", reason=str(error))
