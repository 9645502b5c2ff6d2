"""Reads the setting ``metricsAddresses``."""

from ipaddress import ip_address
from typing import Any

from orchestrator.cluster.errors import ConfigError

USUAL_PORTS = {"kube-controller-manager": 10257, "kube-scheduler": 10259, "kube-proxy": 10249}


def check_metrics_addresses(section: dict[str, Any]) -> dict[str, str]:
    """Raises ``ConfigError``."""
    for component, address in section.items():
        setting = f"metricsAddresses.{component}"
        if component not in USUAL_PORTS:
            raise ConfigError(setting, f"no such component; there are {', '.join(USUAL_PORTS)}")
        try:
            split_address(str(address))
        except ValueError:
            expected = f"an address such as 0.0.0.0:{USUAL_PORTS[component]}"
            raise ConfigError(setting, f"expected {expected}, found {address!r}") from None
    return section


def split_address(text: str) -> tuple[str, int]:
    """Parse ``IP:PORT``. Raises ``ValueError``."""
    host, _, port = text.rpartition(":")
    if not 0 < int(port) < 2**16:
        raise ValueError(f"expected a port, found {port}")
    return str(ip_address(host.strip("[]"))), int(port)
