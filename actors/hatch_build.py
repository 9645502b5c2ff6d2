"""Compiles ``native.c`` into the wheels of ``podium`` and ``podium-actors``, where there is a C compiler.

Without one, in an editable installation, and with ``PODIUM_PURE=1``, a wheel has only Python code.
"""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
import sysconfig
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

HERE = Path(__file__).parent
COMPILE_SECONDS = 120.0


def build(folder: Path) -> Path | None:
    """Compile the extension module for this interpreter into ``folder``; returns None if that is not possible."""
    include, suffix = sysconfig.get_path("include"), sysconfig.get_config_var("EXT_SUFFIX")
    if sys.implementation.name != "cpython" or sysconfig.get_config_var("Py_GIL_DISABLED") or os.name != "posix":
        return None
    compiler = shlex.split(os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc")
    built = folder / f"native{suffix}"
    options = ["-O3", "-DNDEBUG", "-shared", "-fPIC", f"-I{include}", "-o", str(built)]
    if sys.platform == "darwin":
        options += ["-undefined", "dynamic_lookup"]
    try:
        command = [*compiler, *options, str(HERE / "native.c")]
        done = subprocess.run(command, capture_output=True, timeout=COMPILE_SECONDS, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return None
    return built if done.returncode == 0 else None


try:
    from hatchling.builders.hooks.plugin.interface import BuildHookInterface
except ImportError:  # Tests and benchmarks call ``build`` without hatchling installed.
    pass
else:

    class NativeBuildHook(BuildHookInterface):  # type: ignore[misc]
        """Adds the extension module to a wheel, which is then for this platform and version of Python only."""

        def initialize(self, version: str, build_data: dict[str, Any]) -> None:
            self._folder = TemporaryDirectory()
            if self.target_name != "wheel" or version == "editable" or os.environ.get("PODIUM_PURE"):
                return
            built = build(Path(self._folder.name))
            if built is not None:
                build_data["pure_python"] = False
                build_data["infer_tag"] = True
                package = "" if Path(self.root) == HERE else "actors/"
                build_data["force_include"][str(built)] = package + built.name

        def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
            self._folder.cleanup()
