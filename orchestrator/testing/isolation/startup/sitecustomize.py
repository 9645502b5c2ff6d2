"""Hides the service account of the pod from a Python subprocess, whose environment may lack Podium."""

import os
import sys
from contextlib import ExitStack
from importlib.machinery import PathFinder
from importlib.util import module_from_spec
from typing import Any


def _load_module(name: str, folders: "list[str]") -> Any:
    spec = PathFinder.find_spec(name, folders)
    if spec is None or spec.loader is None:
        return None
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


if __name__ == "sitecustomize":
    _folder = os.path.dirname(__file__)
    _load_module("patching", [os.path.dirname(_folder)]).hide_service_account(ExitStack())
    sys.path[:] = [entry for entry in sys.path if entry != _folder]
    _load_module("sitecustomize", sys.path)  # This module hides that of the environment.
