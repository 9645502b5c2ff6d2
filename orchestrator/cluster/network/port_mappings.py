"""Reads and writes the setting ``portMappings``."""

import ipaddress
from typing import Any, NamedTuple

from orchestrator.cluster.errors import ConfigError

DEFAULTS = {"listenAddress": "127.0.0.1", "protocol": "TCP"}
KEYS = ("node", "nodePort", "hostPort", *DEFAULTS)


class PortMapping(NamedTuple):
    """A port of the machine that leads to a port at a node's address."""

    node: str
    node_port: int
    host_port: int
    listen_address: str
    protocol: str

    def to_document(self) -> dict[str, Any]:
        return dict(zip(KEYS, self, strict=True))


def parse_port_mapping(setting: str, entry: dict[str, Any]) -> PortMapping:
    """Raises ``ConfigError``."""
    if unknown := [key for key in entry if key not in KEYS]:
        raise ConfigError(f"{setting}.{unknown[0]}", f"no such setting; there are {', '.join(KEYS)}")
    values: dict[str, Any] = dict.fromkeys(KEYS) | DEFAULTS | entry
    if not isinstance(values["node"], str):
        raise ConfigError(f"{setting}.node", f"expected the name of a node, found {values['node']!r}")
    for key in ("nodePort", "hostPort"):
        if type(values[key]) is not int or not 0 < values[key] < 2**16:
            raise ConfigError(f"{setting}.{key}", f"expected a port from 1 to 65535, found {values[key]!r}")
    if values["protocol"] not in ("TCP", "UDP"):
        raise ConfigError(f"{setting}.protocol", f"expected TCP or UDP, found {values['protocol']!r}")
    try:
        ipaddress.ip_address(str(values["listenAddress"]))
    except ValueError:
        text = f"expected an IP address, found {values['listenAddress']!r}"
        raise ConfigError(f"{setting}.listenAddress", text) from None
    return PortMapping(*(values[key] for key in KEYS))
