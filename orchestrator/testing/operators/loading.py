"""Imports an operator as ``kopf run`` does, in a process that runs many tests.

The operator's modules that a test imports are forgotten when the test ends. Modules that were imported earlier stay,
because tests refer to them: their handlers are copied from kopf's registry, and their clients are checked.
"""

import importlib
import importlib.util
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import kopf
from kopf._core.intents.registries import SmartOperatorRegistry

from orchestrator.testing.isolation.defaults import ClientDefaults
from orchestrator.testing.isolation.held_clients import find_servers
from orchestrator.testing.isolation.patching import patch_module
from orchestrator.testing.operators.imports import (
    follow_imports,
    forget_modules,
    get_globals,
    list_project_modules,
    observe_imports,
)
from orchestrator.testing.operators.metrics import isolate_metrics, unregister_metrics


class OperatorLoader:
    """Loads the operators of one test. Paths are relative to ``folder``, or else to the working directory."""

    def __init__(self, defaults: ClientDefaults, folder: Path) -> None:
        self._defaults = defaults
        self._folder = folder
        self._registries = [kopf.get_default_registry()]
        self._named_packages: set[str] = set()
        defaults.cleanup.callback(self._unload)
        patch_module(defaults.cleanup, "prometheus_client", partial(isolate_metrics, defaults.cleanup))

    def load(self, sources: Sequence[str | Path], options: Mapping[str, Any]) -> kopf.OperatorRegistry:
        """The handlers of files, packages and modules. Raises ``RuntimeError`` for a client of another cluster."""
        targets = [self._resolve_source(source) for source in sources]
        self._named_packages.update(target.partition(".")[0] for target in targets if isinstance(target, str))
        existing = self._list_modules()
        reused: set[str] = set()

        def reuse_modules(names: set[str]) -> None:
            if modules := follow_imports(names, existing - reused):
                reused.update(modules)
                self._check_clients(modules, {}, self._defaults.is_outside_default)  # before the importer uses them

        kopf.set_default_registry(SmartOperatorRegistry())  # This class has kopf's default logins.
        try:
            with observe_imports(reuse_modules):
                for target in targets:
                    importlib.import_module(target) if isinstance(target, str) else _import_file(target, existing)
        finally:
            self._registries.append(registry := kopf.get_default_registry())
        modules = self._list_modules()
        modules = follow_imports(reused | (modules - existing), modules)
        self._check_clients(modules, options, self._defaults.is_outside_default)
        for earlier in self._registries[:-1]:
            _copy_handlers(earlier, registry, reused)
        self._check_after_startup(registry, modules)
        return registry

    def _check_after_startup(self, registry: kopf.OperatorRegistry, modules: set[str]) -> None:
        """Refuse the clients of earlier tests, unless the operator's startup handlers replace them."""

        @kopf.on.startup(registry=registry, errors=kopf.ErrorsMode.PERMANENT)
        async def check_held_clients(**_: Any) -> None:
            self._check_clients(modules, {}, self._defaults.is_earlier_test)

    def _resolve_source(self, source: str | Path) -> Path | str:
        """Make ``source`` importable, and return the path of a file or the name of a module."""
        for path in (self._folder / source, Path(source).absolute()):
            if path.is_file() or (path / "__init__.py").is_file():
                root = (path := path.resolve()).parent
                while path.is_dir() and (root / "__init__.py").is_file():
                    root = root.parent
                self._add_import_folder(root, 0)
                return path if path.is_file() else ".".join(path.relative_to(root).parts)
        name = str(source)
        is_module = not name.endswith(".py") and all(part.isidentifier() for part in name.split("."))
        if not is_module:
            raise FileNotFoundError(f"found no file or package {name} in {self._folder} or the working directory")
        for folder in (self._folder, Path.cwd()):
            self._add_import_folder(folder, len(sys.path))
        return name

    def _add_import_folder(self, folder: Path, position: int) -> None:
        entry = str(folder)

        def remove_entry() -> None:
            sys.path[:] = [other for other in sys.path if other is not entry]  # An equal entry is not ours.

        sys.path.insert(position, entry)
        self._defaults.cleanup.callback(remove_entry)

    def _list_modules(self) -> set[str]:
        """The modules of the project, and of the installed packages that have handlers or were named."""
        modules = {_get_module(handler) for registry in self._registries for _, handler in _list_handlers(registry)}
        packages = {name.partition(".")[0] for name in modules} - sys.stdlib_module_names
        return list_project_modules(self._named_packages | packages)

    def _check_clients(self, modules: set[str], options: Mapping[str, Any], is_refused: Callable[[str], bool]) -> None:
        values = {f"the option {name}": value for name, value in options.items()}
        for module in sorted(modules & self._defaults.modules_before_cluster):
            variables = get_globals(module).items()
            values |= {f"{module}.{name}": value for name, value in variables if not name.startswith("__")}
        visited: dict[int, object] = {}
        for name, value in values.items():
            for server in filter(is_refused, find_servers(value, modules, visited)):
                raise RuntimeError(
                    f"the operator was not started: {name} holds a client for {server}, which is not the cluster of "
                    "this test. Import the operator's modules inside the tests, or create the client in a handler."
                )

    def _unload(self) -> None:
        modules = self._list_modules() - self._defaults.modules_before_test
        kopf.set_default_registry(original := self._registries[0])
        for section, handler in _list_handlers(original):
            if _get_module(handler) in modules:
                getattr(original, section)._handlers.remove(handler)
        unregister_metrics(modules)
        forget_modules(modules)


def _import_file(path: Path, existing: set[str]) -> None:
    """Run the file ``path`` as a new module, even if it is one of the ``existing`` modules."""
    name = f"beside_{path.stem}"
    while name in sys.modules:
        name += "_"
    spec = importlib.util.spec_from_file_location(name, path)
    if spec is None or spec.loader is None:
        raise ImportError(f"expected a Python file, found {path}")
    unregister_metrics({other for other in existing if Path(get_globals(other)["__file__"]).resolve() == path})
    sys.modules[name] = module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)


def _list_handlers(registry: kopf.OperatorRegistry) -> Iterator[tuple[str, Any]]:
    for section, handlers in vars(registry).items():
        yield from ((section, handler) for handler in handlers.get_all_handlers())


def _get_module(handler: Any) -> str:
    function = handler.fn
    while isinstance(function, partial):
        function = function.func
    return str(getattr(function, "__module__", ""))


def _copy_handlers(source: kopf.OperatorRegistry, target: kopf.OperatorRegistry, modules: set[str]) -> None:
    """Put the handlers of ``modules`` first in ``target``, except those that the operator has registered again."""

    def identify(section: str, handler: Any) -> list[object]:
        fields = (getattr(handler, name, None) for name in ("id", "selector", "reason", "activity"))
        return [section, _get_module(handler), *fields]

    registered = [identify(*entry) for entry in _list_handlers(target)]
    for section, handler in reversed(list(_list_handlers(source))):
        if _get_module(handler) in modules and identify(section, handler) not in registered:
            getattr(target, section)._handlers.insert(0, handler)
