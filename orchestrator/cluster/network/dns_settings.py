"""Reads the section ``dns`` of the configuration file."""

from __future__ import annotations

import ipaddress
import re
from typing import Any

from orchestrator.cluster.errors import ConfigError

NAME = re.compile(r"(?=.{1,253}$)([a-z0-9_-]{1,63}\.)*(?!\d+$)[a-z0-9_-]{1,63}")
"""A domain name. Its last label is not a number, so that a mistyped address is not taken for a name."""
SERVER_WITH_PORT = re.compile(r"([\d.]+):([1-9]\d{0,4})")
EXPECTED_VALUES = {
    "hosts": "an IP address, a list of IP addresses, or another name",
    "forward": "a name server such as 10.0.0.53 or 10.0.0.53:5353, or a list of them",
}


def parse_dns_settings(section: dict[str, Any]) -> dict[str, dict[str, list[str]]]:
    """Validate the section. Names become lower case without a final dot, and values lists. Raises ``ConfigError``."""
    for part, entries in section.items():
        if part not in EXPECTED_VALUES:
            raise ConfigError(f"dns.{part}", f"no such setting; there are {', '.join(sorted(EXPECTED_VALUES))}")
        if not isinstance(entries, dict):
            raise ConfigError(f"dns.{part}", f"expected a mapping of names, found {entries!r}")
    return {part: dict(_parse_entry(part, *entry) for entry in entries.items()) for part, entries in section.items()}


def _parse_entry(part: str, key: Any, value: Any) -> tuple[str, list[str]]:
    name = _normalize_name(key)
    if not NAME.fullmatch(name):
        raise ConfigError(f"dns.{part}", f"expected a name such as db.example.test, found {key!r}")
    values = [_normalize_name(item) for item in (value if isinstance(value, list) else [value]) if item]
    is_alias = part == "hosts" and len(values) == 1 and NAME.fullmatch(values[0])
    if not values or not (is_alias or all(map(_is_address if part == "hosts" else _is_server, values))):
        raise ConfigError(f"dns.{part}.{key}", f"expected {EXPECTED_VALUES[part]}, found {value!r}")
    return name, values


def _normalize_name(name: Any) -> str:
    return str(name).lower().removesuffix(".")


def _is_address(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return "%" not in text  # A DNS record has no room for the interface of a link-local address.


def _is_server(text: str) -> bool:
    match = SERVER_WITH_PORT.fullmatch(text)
    return _is_address(match[1]) and int(match[2]) <= 65535 if match else _is_address(text)
