"""Finds the files of this machine that its programs need in order to run in a container. Blocking."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

SYSTEM_PATH = "/usr/bin:/bin"
LOADER_CACHE = "/etc/ld.so.cache"
LIST_MODULES_SCRIPT = """
import sys
exec(open(sys.argv[1]).read(), {"__name__": "script"})
import encodings.ascii, encodings.utf_8
for module in list(sys.modules.values()):
    print(getattr(module, "__file__", None) or "")
"""
"""Runs the imports of a script, and prints the files of all modules that the interpreter has loaded."""


def find_programs(names: Iterable[str]) -> dict[str, str]:
    """The real path of each installed program, by its name."""
    search_path = f"{SYSTEM_PATH}:{os.environ.get('PATH', '')}"
    return {name: os.path.realpath(path) for name in names if (path := shutil.which(name, path=search_path))}


def list_python_files(script: Path) -> tuple[str, list[str]]:
    """The real path of this interpreter, and the files of the standard library that ``script`` imports.

    Raises ``OSError``.
    """
    python = os.path.realpath(sys.executable)
    result = subprocess.run([python, "-I", "-S", "-c", LIST_MODULES_SCRIPT, script], capture_output=True, text=True)
    if result.returncode:
        raise OSError(f"{python} cannot load {script}: {result.stderr.strip()}")
    return python, sorted(filter(os.path.isfile, result.stdout.splitlines()))


def list_shared_libraries(programs: Iterable[str]) -> list[str]:
    """The libraries and the loader of ``programs``, at the paths where the loader finds them. Raises ``OSError``."""
    listing = subprocess.run(["ldd", *programs], capture_output=True, text=True).stdout
    paths = {os.path.normpath(path) for path in re.findall(r"(?:=> |^\s+)(/.*) \(0x", listing, re.MULTILINE)}
    return sorted(filter(os.path.isfile, (*paths, LOADER_CACHE)))
