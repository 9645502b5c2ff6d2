"""Compiles a probe around each condition at import, so that planting a bug changes a variable and no file."""

import ast
import builtins
import os
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import CodeType, ModuleType

from tests.mutants.edits import Edit, find_edits

PROBE = "__probe_condition__"


class Switch:
    """An entry of ``sys.meta_path``. An edit is *reached* when its condition has the outcome that the edit prevents."""

    def __init__(self, sources: Iterable[str], bug: str | None) -> None:
        self.sources = {os.path.abspath(source): source for source in sources}
        self.bug = bug
        self.reached: set[str] = set()
        self.reached_at_import: set[str] = set()
        self.cache_clearers: list[Callable[[], None]] = []

    def install(self) -> None:
        setattr(builtins, PROBE, self.probe)
        sys.meta_path.insert(0, self)

    def probe(self, value: object, edit_id: str, forced: bool) -> object:
        if (not value) is forced:
            self.reached.add(edit_id)
            if edit_id == self.bug:
                return forced
        return value

    @contextmanager
    def track(self, reached: set[str]) -> Iterator[None]:
        """Add the edits that the block reaches to ``reached``."""
        outer, self.reached = self.reached, reached
        try:
            yield
        finally:
            self.reached = outer

    def find_spec(self, name: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path)
        if spec is None or spec.origin not in self.sources:
            return None
        spec.loader = _Loader(name, spec.origin, self)
        return spec


class _Loader(SourceFileLoader):
    def __init__(self, name: str, path: str, switch: Switch) -> None:
        super().__init__(name, path)
        self.switch = switch

    def get_code(self, fullname: str) -> CodeType:
        tree = ast.parse(self.get_data(self.path))
        _ProbeInserter(find_edits(self.switch.sources[self.path], tree)).visit(tree)
        return compile(tree, self.path, "exec", dont_inherit=True)

    def exec_module(self, module: ModuleType) -> None:
        with self.switch.track(self.switch.reached_at_import):
            super().exec_module(module)
        caches = [value for value in vars(module).values() if hasattr(type(value), "cache_clear")]
        self.switch.cache_clearers += [cache.cache_clear for cache in caches if cache.__module__ == self.name]


class _ProbeInserter(ast.NodeTransformer):
    def __init__(self, edits: dict[ast.AST, Edit]) -> None:
        self.edits = edits

    def visit(self, node: ast.AST) -> ast.AST:
        self.generic_visit(node)
        if edit := self.edits.get(node):
            call = ast.Call(ast.Name(PROBE, ast.Load()), [node, ast.Constant(edit.id), ast.Constant(edit.forced)], [])
            return ast.fix_missing_locations(ast.copy_location(call, node))
        return node
