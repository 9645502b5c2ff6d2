"""Loads the controllers of ``examples/controllers``."""

import importlib.util
import sys
from pathlib import Path
from types import ModuleType

from orchestrator import Cluster

FOLDER = Path(__file__).parents[2] / "examples" / "controllers"


def load_example(name: str) -> ModuleType:
    spec = importlib.util.spec_from_file_location(f"example_{name}", FOLDER / f"{name}.py")
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    return module


async def install_definition(cluster: Cluster, module: ModuleType) -> None:
    [definition] = await cluster.apply(module.DEFINITION)
    await cluster.wait(f"crd/{definition.metadata.name}", "Established")
