"""Changes libraries until an ``ExitStack`` closes, including the libraries that are imported in the meantime.

Subprocesses load this file by its path, so it uses only the standard library of Python 3.8.
"""

import os
import sys
import warnings
from collections.abc import Callable
from contextlib import ExitStack
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import find_spec
from types import ModuleType
from typing import Any

SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
HOME_KUBECONFIG = "~/.kube/config"


def warn_about_changed_library(library: str, difference: str) -> None:
    text = f"Podium does not know this version of {library} ({difference}), so a test may reach another cluster"
    warnings.warn(text, RuntimeWarning, stacklevel=2)


def replace_attribute(cleanup: ExitStack, owner: Any, name: str, value: Any) -> None:
    """Replace an attribute, or warn if this version of its library lacks the attribute."""
    if name in vars(owner):
        cleanup.callback(setattr, owner, name, vars(owner)[name])
        setattr(owner, name, value)
    else:
        library = getattr(owner, "__module__", None) or owner.__name__
        warn_about_changed_library(library.partition(".")[0], f"{getattr(owner, '__name__', owner)} has no {name}")


def patch_module(cleanup: ExitStack, name: str, patch: Callable[[Any], None]) -> None:
    """Call ``patch`` with the module ``name``, now or when the module has been imported."""
    if isinstance(sys.modules.get(name), ModuleType):
        patch(sys.modules[name])
    else:
        finder = _PatchingFinder(name, patch)
        sys.meta_path.insert(0, finder)
        cleanup.callback(sys.meta_path.remove, finder)


def protect_module(cleanup: ExitStack, package: str, path: str, patch: Callable[[Any], None]) -> None:
    """Like ``patch_module`` for the module ``path`` below ``package``, but warns if the module has moved or changed."""
    name = f"{package}.{path}"

    def check_layout(module: Any) -> None:
        # A file with the name of a library is the project's own module.
        if name not in sys.modules and hasattr(module, "__path__") and not _has_module(module.__path__, path):
            warn_about_changed_library(package, f"there is no module {name}")

    def patch_or_warn(module: Any) -> None:
        try:
            patch(module)
        except (AttributeError, KeyError) as error:
            warn_about_changed_library(package, repr(error))

    patch_module(cleanup, package, check_layout)
    patch_module(cleanup, name, patch_or_warn)


def _has_module(folders: Any, path: str) -> bool:
    """Whether the module ``path`` is below ``folders``. Imports nothing."""
    for part in path.split("."):
        spec = PathFinder.find_spec(part, list(folders))
        if spec is None:
            return False
        folders = spec.submodule_search_locations or ()
    return True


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


def redirect_lightkube(cleanup: ExitStack, kubeconfig: str) -> None:
    """With ``trust_env=False``, lightkube reads the kubeconfig of the home directory."""

    def patch_client(module: Any) -> None:
        replace_attribute(cleanup, module, "DEFAULT_KUBECONFIG", kubeconfig)

    protect_module(cleanup, "lightkube", "core.generic_client", patch_client)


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

    def patch_kopf(module: Any) -> None:
        replace_attribute(cleanup, module, "login_with_service_account", login_with_service_account)

    protect_module(cleanup, "lightkube", "config.kubeconfig", patch_config)
    protect_module(cleanup, "pykube", "config", patch_config)
    patch_module(cleanup, "kopf", patch_kopf)
    protect_module(cleanup, "kopf", "_core.intents.piggybacking", patch_kopf)
