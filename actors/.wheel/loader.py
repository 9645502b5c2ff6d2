"""Replaces itself with the package ``actors`` of the distribution podium-actors.

The package is in the folder ``podium_actors``, so that podium-actors and podium share no file. If podium is installed
too, Python prefers podium's package to this module. Type checkers find the folder through ``podium_actors.pth``, which
Python does not read after ``pip install --target``.
"""

import sys
from importlib.machinery import PathFinder
from importlib.util import module_from_spec
from pathlib import Path

spec = PathFinder.find_spec("actors", [str(Path(__file__).with_name("podium_actors"))])
package = sys.modules["actors"] = module_from_spec(spec)
spec.loader.exec_module(package)
if __name__ == "__main__":  # ``python -m actors`` has found this module instead of the package.
    import runpy

    runpy.run_module("actors", run_name="__main__")
