"""Changes libraries until an ``ExitStack`` closes, including the libraries that are imported in the meantime.

Subprocesses load this file by its path, so it uses only the standard library of Python 3.8.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from contextlib import ExitStack
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType
from typing import Any

SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"


def replace_attribute(cleanup: ExitStack, owner: Any, name: str, value: Any) -> None:
    """Replace an attribute, unless this version of its library lacks the attribute."""
    if name in vars(owner):
        cleanup.callback(setattr, owner, name, vars(owner)[name])
        setattr(owner, name, value)


def patch_module(cleanup: ExitStack, name: str, patch: Callable[[Any], None]) -> None:
    """Call ``patch`` with the module ``name``, now or when the module has been imported."""
    if isinstance(sys.modules.get(name), ModuleType):
        patch(sys.modules[name])
    else:
        finder = _PatchingFinder(name, patch)
        sys.meta_path.insert(0, finder)
        cleanup.callback(sys.meta_path.remove, finder)


class _PatchingFinder:
    def __init__(self, name: str, patch: Callable[[Any], None]) -> None:
        self._name = name
        self._patch = patch
        self._is_searching = False

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name != self._name or self._is_searching:
            return None
        self._is_searching = True
        try:
            spec = find_spec(name)
        finally:
            self._is_searching = False
        if spec is not None and spec.loader is not None:
            spec.loader = _PatchingLoader(spec.loader, self._patch)  # type: ignore[assignment]
        return spec


class _PatchingLoader:
    def __init__(self, loader: Any, patch: Callable[[Any], None]) -> None:
        self._loader = loader
        self._patch = patch

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: Any) -> None:
        module.__loader__ = module.__spec__.loader = self._loader
        self._loader.exec_module(module)
        self._patch(module)


def hide_service_account(cleanup: ExitStack) -> None:
    """Make kopf, lightkube and pykube behave as outside a pod. They prefer a mounted token to ``KUBECONFIG``."""

    def patch_config(module: Any) -> None:
        load = module.KubeConfig.from_service_account.__func__

        def from_service_account(cls: type, *arguments: Any, **options: Any) -> Any:
            folder = arguments[0] if arguments else options.get("path", options.get("service_account"))
            if folder is None or os.path.normpath(folder) == SERVICE_ACCOUNT:
                return load(cls, f"{SERVICE_ACCOUNT}-is-hidden-by-podium")
            return load(cls, *arguments, **options)

        replace_attribute(cleanup, module.KubeConfig, "from_service_account", classmethod(from_service_account))

    def login_with_service_account(**_: Any) -> None:
        return None

    def patch_kopf(kopf: Any) -> None:
        for module in (kopf, sys.modules["kopf._core.intents.piggybacking"]):
            replace_attribute(cleanup, module, "login_with_service_account", login_with_service_account)

    patch_module(cleanup, "lightkube.config.kubeconfig", patch_config)
    patch_module(cleanup, "pykube.config", patch_config)
    patch_module(cleanup, "kopf", patch_kopf)
