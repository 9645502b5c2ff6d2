"""Finds the annotations of other Ingress controllers that the built-in router ignores. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from orchestrator.network.ingress.table import PROTOCOL_ANNOTATION

CONTROLLER_DOMAINS = ("ingress.kubernetes.io", "nginx.org", "nginx.com", "haproxy.org", "konghq.com")
"""The prefixes of annotations for controllers, with their subdomains such as ``nginx.ingress.kubernetes.io``."""
ACCESS_CONTROL_WORDS = ("auth", "jwt", "source-range", "allow-list", "deny-list", "middlewares", "plugins", "snippet")
"""Parts of the names of annotations that restrict clients, or that can."""


def list_ignored_annotations(annotations: Mapping[str, str]) -> list[str]:
    return sorted(
        key
        for key, value in annotations.items()
        if any(f".{key.partition('/')[0]}".endswith(f".{domain}") for domain in CONTROLLER_DOMAINS)
        and not (key == PROTOCOL_ANNOTATION and value.upper() in ("HTTP", "GRPC"))
    )


def select_access_control(keys: Iterable[str]) -> list[str]:
    return [key for key in keys if any(word in key.partition("/")[2] for word in ACCESS_CONTROL_WORDS)]
