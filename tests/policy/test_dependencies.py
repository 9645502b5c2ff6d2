"""Each distribution declares every third-party package that its source imports."""

import re
import sys
import tomllib
from importlib.metadata import packages_distributions
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
IMPORT = re.compile(r"^[ \t]*(?:from (\w+)[\w.]* import [\w(]|import (\w+)[\w.]*(?: as \w+)?(?:  #.*)?$)", re.MULTILINE)
"""An import statement, with the top-level module in one of two groups."""
PROVIDED_BY_CALLER = {"hatchling", "kopf", "opentelemetry", "pydantic_core", "pytest", "pytest_asyncio"}
"""Packages that Podium integrates with. Only a program that already uses such a package reaches the import."""


def normalize_name(requirement):
    """The name of a distribution in the normal form of PEP 503."""
    return re.sub(r"[-_.]+", "-", re.match(r"[\w.-]+", requirement)[0]).lower()


def read_declared_distributions(pyproject):
    project = tomllib.loads(pyproject.read_text())["project"]
    groups = [project["dependencies"], *project["optional-dependencies"].values()]
    return {normalize_name(requirement) for group in groups for requirement in group}


def find_imported_modules(package):
    """The top-level modules that a package imports, each with one file that imports it."""
    return {
        from_module or module: path.relative_to(ROOT)
        for path in (ROOT / package).rglob("*.py")
        if "node_modules" not in path.parts
        for from_module, module in IMPORT.findall(path.read_text())
    }


@pytest.mark.parametrize(
    ("pyproject", "packages"),
    [("pyproject.toml", ["actors", "orchestrator", "pytest_podium"]), ("actors/pyproject.toml", ["actors"])],
)
def test_every_third_party_import_is_declared(pyproject, packages):
    declared = read_declared_distributions(ROOT / pyproject)
    providers = packages_distributions()
    exempt = {*sys.stdlib_module_names, *packages, *PROVIDED_BY_CALLER}
    undeclared = {
        module: str(path)
        for package in packages
        for module, path in find_imported_modules(package).items()
        if module not in exempt and declared.isdisjoint(map(normalize_name, providers.get(module, [module])))
    }
    assert undeclared == {}


def test_make_test_installs_the_versions_of_the_development_environment():
    test, dev = (
        set(re.findall(r"^\S+==\S+", (ROOT / f"requirements-{group}.lock").read_text(), re.MULTILINE))
        for group in ("test", "dev")
    )
    assert test
    assert test <= dev, "run `make lock`"
