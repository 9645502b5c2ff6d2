"""Finds the files that the program of an image needs, so that a container sees them even in a hidden directory.

Blocking. Only the administrator's ``images`` make files visible, never the command of a pod.
"""

import os
import re
from collections.abc import Collection, Iterator, Sequence
from itertools import islice
from pathlib import Path
from shutil import which

INSTALLATION_FOLDERS = ("bin", "lib", "lib64", "libexec", "share")
"""The parts of an installation prefix. Other entries may be private, such as the credentials in ``~/.cargo``."""
ENVIRONMENT_MARKERS = ("pyvenv.cfg", "conda-meta", "shims")
"""The entries that mark a directory as a virtual environment or a version manager, which is needed as a whole."""
SCRIPT_SUFFIXES = (".py", ".js", ".mjs", ".cjs", ".ts", ".rb", ".pl", ".php", ".sh")
"""The suffixes of scripts that import modules from their own directory."""
PROJECT_MARKERS = ("pyproject.toml", "setup.py", "package.json", "Gemfile", "composer.json")
"""The files that mark the top directory of a project, from which its scripts import modules too."""
ABSOLUTE_PATH = re.compile(r"(?<![\w.}])/[\w./@+-]+")
MAX_INDIRECTIONS = 8
"""The longest chain of symbolic links and interpreters that is followed."""


def find_program_files(argv: Sequence[str], private_folders: Collection[Path]) -> set[Path]:
    """The files and directories that ``argv`` needs. No result is one of ``private_folders`` or contains one."""

    def is_private(path: Path) -> bool:
        return any(folder.is_relative_to(path.resolve()) for folder in private_folders)

    paths = set(_find_executable_files(argv[0], private_folders, MAX_INDIRECTIONS))
    for word in (word for argument in argv for word in _split_argument(argument) if word.startswith("/")):
        path = Path(os.path.normpath(word))
        # A wrapper such as ``env`` or ``timeout`` has the actual program among its arguments.
        paths |= {path, *_find_import_folders(path), *_find_executable_files(word, private_folders, MAX_INDIRECTIONS)}
    return {path for path in paths if os.path.exists(path) and not is_private(path)}


def find_named_paths(texts: Sequence[str]) -> set[Path]:
    """The absolute paths in arguments or variables, also within options and shell commands."""
    words = (word for text in texts for word in (text, *ABSOLUTE_PATH.findall(text)))
    return {Path(os.path.normpath(word)) for word in words if word.startswith("/") and "\0" not in word}


def find_code_files(argv: Sequence[str], search_path: str) -> set[Path]:
    """The executable of ``argv`` with its installation, and the scripts among the arguments, but no data files."""
    paths = set(_find_executable_files(which(argv[0], path=search_path) or "", (), MAX_INDIRECTIONS))
    paths |= {path for path in find_named_paths(argv) if path.suffix in (*SCRIPT_SUFFIXES, ".jar")}
    return {path for path in paths if os.path.exists(path)}


def _split_argument(argument: str) -> list[str]:
    """The value of an option, the search path in ``PYTHONPATH=/a:/b``, or else the whole argument."""
    name, _, value = argument.partition("=")
    if name.isidentifier() and name.endswith("PATH"):
        return value.split(":")
    return [value if argument.startswith("-") else argument]


def _find_import_folders(path: Path) -> Iterator[Path]:
    """If ``path`` is a script: its directory, and the project that contains it."""
    script = Path(os.path.realpath(path))
    if path.suffix in SCRIPT_SUFFIXES or (script.parent.name not in ("bin", "sbin") and _read_interpreters(script)):
        yield from (path.parent, script.parent) if path.suffix in SCRIPT_SUFFIXES else (script.parent,)
        projects = (top for top in script.parents if any(os.path.exists(top / name) for name in PROJECT_MARKERS))
        yield from islice(projects, 1)


def _find_executable_files(name: str, private_folders: Collection[Path], indirections: int) -> Iterator[Path]:
    location = which(name)
    if location is None or not indirections:
        return
    path = Path(os.path.abspath(location))
    yield path
    prefix = path.parent.parent
    if path.parent.name in ("bin", "sbin", "shims") and prefix.resolve() not in private_folders:
        yield from _find_installation_files(prefix)
    following = [str(path.parent / path.readlink())] if path.is_symlink() else _read_interpreters(path)
    for program in (*following, *_read_base_interpreters(prefix)):
        if program != str(path):
            yield from _find_executable_files(program, private_folders, indirections - 1)


def _find_installation_files(prefix: Path) -> Iterator[Path]:
    if any(os.path.exists(prefix / marker) for marker in ENVIRONMENT_MARKERS):
        yield prefix
    else:  # ~/.local/share holds the user's own data.
        yield from (prefix / name for name in INSTALLATION_FOLDERS if (prefix.name, name) != (".local", "share"))
    for path_file in prefix.glob("lib/python*/site-packages/*.pth"):  # Editable installations are listed here.
        yield from (Path(os.path.normpath(line)) for line in _read_lines(path_file) if line.startswith("/"))
    for finder in prefix.glob("lib/python*/site-packages/__editable___*_finder.py"):  # Or here, by setuptools.
        mappings = (line for line in _read_lines(finder) if line.startswith(("MAPPING", "NAMESPACES")))
        for location in re.findall(r"'(/[^']*)'", "".join(mappings)):
            yield from (Path(location), Path(f"{location}.py"))


def _read_interpreters(script: Path) -> list[str]:
    """The programs in the ``#!`` line of a script."""
    first_line = next(iter(_read_lines(script, 256)), "")
    return [word for word in first_line[2:].split() if not word.startswith("-")] if first_line[:2] == "#!" else []


def _read_base_interpreters(prefix: Path) -> list[str]:
    """The Python from which a virtual environment was created. The environment may have a copy instead of a link."""
    settings = (line.partition("=") for line in _read_lines(prefix / "pyvenv.cfg"))
    return [os.path.join(value.strip(), "python3") for key, _, value in settings if key.strip() == "home"]


def _read_lines(file: Path, max_bytes: int = 65536) -> list[str]:
    if not os.path.isfile(file):
        return []  # A pipe would block.
    try:
        with file.open("rb") as stream:
            return os.fsdecode(stream.read(max_bytes)).splitlines()
    except OSError:
        return []
