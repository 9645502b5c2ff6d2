"""Finds the clients that a value holds, and the addresses of their servers."""

import gc
import os
from collections.abc import Callable, Container, Iterator
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from types import FrameType, FunctionType, ModuleType
from typing import Any
from urllib.parse import urlsplit

import yaml

Address = tuple[str, int]
SERVER_READERS: dict[tuple[str, str], Callable[[Any], str]] = {
    ("kubernetes", "Configuration"): lambda configuration: configuration.host,
    ("kubernetes_asyncio", "Configuration"): lambda configuration: configuration.host,
    ("kr8s", "KubeAuth"): lambda auth: auth.server,
    ("lightkube", "SingleConfig"): lambda config: config.cluster.server,
    ("lightkube", "KubeConfig"): lambda config: config.get().cluster.server,
    ("pykube", "KubeConfig"): lambda config: config.cluster["server"],
}
"""For the package and class of each client's configuration, how to read the URL of its server."""
OPAQUE_PACKAGES = frozenset(("_asyncio", "_pytest", "actors", "asyncio", "logging", "orchestrator", "uvloop"))
"""The objects of these packages lead to most other objects of the process."""


def parse_address(server: str) -> Address | None:
    try:
        url = urlsplit(server)
        return url.hostname or "", url.port or (80 if url.scheme == "http" else 443)
    except ValueError:
        return None


def read_address(location: str) -> Address | None:
    """The server of the current context in a value of ``KUBECONFIG``. The credentials may be unusable."""
    current, contexts, clusters = None, {}, {}
    for name in filter(None, reversed(location.split(os.pathsep))):
        with suppress(OSError, yaml.YAMLError, AttributeError, KeyError, TypeError, ValueError):
            document = _parse_yaml(Path(os.path.expanduser(name)).read_bytes())
            current = document.get("current-context") or current
            contexts.update({entry["name"]: entry.get("context") for entry in document.get("contexts") or ()})
            clusters.update({entry["name"]: entry.get("cluster") for entry in document.get("clusters") or ()})
    try:
        return parse_address(str(clusters[contexts[current]["cluster"]]["server"]))
    except KeyError, TypeError:
        return None


@lru_cache(maxsize=16)
def _parse_yaml(content: bytes) -> Any:
    return yaml.safe_load(content)


def find_servers(value: object, modules: Container[str], visited: dict[int, object]) -> Iterator[str]:
    """The servers of the clients that ``value`` refers to. Class attributes count for the classes of ``modules``."""
    pending = [value]
    while pending:
        current = pending.pop()
        if id(current) in visited:
            continue
        visited[id(current)] = current
        classes = [(str(cls.__module__).partition(".")[0], cls.__name__) for cls in type(current).__mro__]
        if read_server := next((SERVER_READERS[cls] for cls in classes if cls in SERVER_READERS), None):
            with suppress(Exception):  # Each library has its own error for a configuration without a server.
                yield str(read_server(current))
        elif classes[0][0] not in OPAQUE_PACKAGES:
            pending += _list_referents(current, modules)


def _list_referents(value: Any, modules: Container[str]) -> list[Any]:
    cls = type(value)  # isinstance would evaluate lazy proxies.
    if issubclass(cls, ModuleType | FrameType) or (issubclass(cls, type) and value.__module__ not in modules):
        return []
    if cls is FunctionType:
        return [value.__closure__, value.__defaults__, value.__kwdefaults__, vars(value)]
    return gc.get_referents(value)
