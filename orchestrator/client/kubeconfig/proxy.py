"""Selects the proxy for an API server as kubectl does, and describes that proxy to the library ``python_socks``."""

import ipaddress
from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from urllib.parse import unquote, urlsplit

from orchestrator.client.errors import KubeconfigError
from orchestrator.pki.client_context import create_client_context

DEFAULT_PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}


def select_proxy(server: str, proxy_url: str, environment: Mapping[str, str], path: str) -> str:
    """The URL of the proxy: ``proxy_url``, or else that of ``HTTPS_PROXY`` or ``HTTP_PROXY``; "" for none.

    Raises ``KubeconfigError``.
    """
    setting, url = "proxy-url", proxy_url
    if not url:
        target = urlsplit(server)
        setting = f"{target.scheme.upper()}_PROXY"
        url = _read_variable(environment, setting)
        port = target.port or DEFAULT_PORTS[target.scheme]
        if not url or _is_exempt(target.hostname or "", port, _read_variable(environment, "NO_PROXY")):
            return ""
        url = url if "://" in url else f"http://{url}"
    with suppress(ValueError):
        parts = urlsplit(url)
        if parts.scheme in DEFAULT_PORTS and parts.hostname and parts.port != 0:
            return url
    raise KubeconfigError(path, f"an http, https or socks5 URL as {setting}", repr(url.rpartition("@")[2]))


def build_proxy_arguments(url: str) -> dict[str, Any]:
    """The arguments of ``python_socks``' ``Proxy`` and of ``aiohttp_socks.ProxyConnector``."""
    from python_socks import ProxyType

    parts = urlsplit(url)
    return {
        "proxy_type": ProxyType.HTTP if parts.scheme.startswith("http") else ProxyType.SOCKS5,
        "host": parts.hostname,
        "port": parts.port or DEFAULT_PORTS[parts.scheme],
        "username": unquote(parts.username or ""),
        "password": unquote(parts.password or ""),
        "rdns": True,
        "proxy_ssl": create_client_context() if parts.scheme == "https" else None,
    }


def _read_variable(environment: Mapping[str, str], name: str) -> str:
    return environment.get(name) or environment.get(name.lower(), "")


def _is_exempt(host: str, port: int, no_proxy: str) -> bool:
    """Whether a server is reached directly. ``no_proxy`` lists domains, addresses and networks, as in Go."""
    entries = [entry for text in no_proxy.lower().split(",") if (entry := text.strip().removesuffix(f":{port}"))]
    if host == "localhost" or "*" in entries:
        return True
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return any(host == entry or host.endswith(f".{entry.lstrip('*.')}") for entry in entries)
    for entry in entries:
        with suppress(ValueError):
            if address in ipaddress.ip_network(entry.strip("[]"), strict=False):
                return True
    return address.is_loopback
