"""Selects the proxy for an outbound request from ``HTTPS_PROXY``, ``HTTP_PROXY`` and ``NO_PROXY``.

The rules are those of Go, which Kubernetes' components follow. aiohttp's ``trust_env`` does not understand address
ranges in ``NO_PROXY``, sends requests for localhost to the proxy, and also reads credentials from ``~/.netrc``.
"""

import ipaddress
import os
from collections.abc import Mapping
from urllib.parse import urlsplit

DEFAULT_PORTS = {"http": 80, "https": 443}


def find_proxy(url: str, environment: Mapping[str, str] = os.environ) -> str | None:
    """The URL of the proxy for ``url``; None for a direct connection. Raises ``ValueError`` for a malformed URL."""
    target = urlsplit(url)
    proxy, host = _read_variable(environment, f"{target.scheme}_proxy"), target.hostname or ""
    if not proxy or host == "localhost" or _is_in_network(host, "127.0.0.0/8") or _is_in_network(host, "::1"):
        return None
    port = target.port or DEFAULT_PORTS.get(target.scheme, 0)
    exceptions = _read_variable(environment, "no_proxy").lower().split(",")
    if any(_matches_exception(host, port, exception.strip()) for exception in exceptions):
        return None
    return proxy if "://" in proxy else f"http://{proxy}"


def _read_variable(environment: Mapping[str, str], name: str) -> str:
    return environment.get(name.upper()) or environment.get(name) or ""


def _matches_exception(host: str, port: int, exception: str) -> bool:
    """``example.com`` matches that domain and its subdomains; with a leading ``.`` or ``*.``, only the subdomains."""
    if exception == "*":
        return True
    pattern = exception.removesuffix(f":{port}").strip("[]").removeprefix("*")
    if not pattern:
        return False
    return _is_in_network(host, pattern) or host == pattern or host.endswith(f".{pattern.removeprefix('.')}")


def _is_in_network(host: str, network: str) -> bool:
    try:
        return ipaddress.ip_address(host) in ipaddress.ip_network(network, strict=False)
    except ValueError:
        return False
