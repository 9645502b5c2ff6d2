"""Reads the section ``dns`` of the configuration file."""

import ipaddress
import re
from typing import Any

from orchestrator.cluster.errors import ConfigError

NAME = re.compile(r"(?=.{1,253}$)([a-z0-9_-]{1,63}\.)*(?!\d+$)[a-z0-9_-]{1,63}")
"""A domain name. Its last label is not a number, so that a mistyped address is not taken for a name."""
SERVER_WITH_PORT = re.compile(r"([\d.]+):([1-9]\d{0,4})")
ROOT_ZONE = "."


def parse_dns_settings(section: dict[str, Any]) -> dict[str, dict[str, list[str]]]:
    """Validate the section. Raises ``ConfigError``.

    Names become lower case without a final dot, values become lists, and ``upstream`` becomes the forwarded root zone.
    """
    parsed = {part: _parse_mapping(part, entries) for part, entries in section.items() if part != "upstream"}
    if "upstream" in section:
        if ROOT_ZONE in parsed.setdefault("forward", {}):
            raise ConfigError("dns.upstream", 'expected no zone "." in dns.forward, which means the same')
        parsed["forward"][ROOT_ZONE] = _parse_servers("dns.upstream", section["upstream"])
    return parsed


def _parse_mapping(part: str, entries: Any) -> dict[str, list[str]]:
    if part not in ("forward", "hosts"):
        raise ConfigError(f"dns.{part}", "no such setting; there are forward, hosts, upstream")
    if not isinstance(entries, dict):
        raise ConfigError(f"dns.{part}", f"expected a mapping of names, found {entries!r}")
    return dict((_parse_host if part == "hosts" else _parse_zone)(*entry) for entry in entries.items())


def _parse_host(key: Any, value: Any) -> tuple[str, list[str]]:
    name, targets = _normalize_name(key), _normalize_list(value)
    if not NAME.fullmatch(name.removeprefix("*.")):
        raise ConfigError("dns.hosts", f"expected a name such as db.example.test or *.example.test, found {key!r}")
    is_alias = len(targets) == 1 and NAME.fullmatch(targets[0])
    if not targets or not (is_alias or all(map(_is_address, targets))):
        expected = "an IP address, a list of IP addresses, or another name"
        raise ConfigError(f"dns.hosts.{key}", f"expected {expected}, found {value!r}")
    return name, targets


def _parse_zone(key: Any, value: Any) -> tuple[str, list[str]]:
    zone = _normalize_name(key)
    if key != ROOT_ZONE and not NAME.fullmatch(zone):
        expected = "a name such as corp.example, which includes all names below it"
        raise ConfigError("dns.forward", f"expected {expected}, found {key!r}")
    return zone or ROOT_ZONE, _parse_servers(f"dns.forward.{key}", value)


def _parse_servers(setting: str, value: Any) -> list[str]:
    servers = _normalize_list(value)
    if not servers or not all(map(_is_server, servers)):
        expected = "a name server such as 10.0.0.53 or 10.0.0.53:5353, or a list of them"
        raise ConfigError(setting, f"expected {expected}, found {value!r}")
    return servers


def _normalize_list(value: Any) -> list[str]:
    return [_normalize_name(item) for item in (value if isinstance(value, list) else [value]) if item]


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
