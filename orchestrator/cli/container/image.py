"""Builds the image of Podium from the files of this installation, so it needs neither a checkout nor a registry.

The tag contains a digest of the files. A command therefore always starts a daemon of its own version.
"""

import argparse
import hashlib
import os
import re
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from orchestrator.cli.container.engine import Engine, EngineError
from orchestrator.cli.errors import CommandError, print_error
from orchestrator.version import __version__

REPOSITORY = "podium"
FOLDER = Path(__file__).parent
PACKAGES = ("actors", "orchestrator", "podium", "pytest_podium")
EXCLUDED_FOLDERS = ("__pycache__", "node_modules")
DEFAULT_BASE_IMAGE = "python:3.14-slim-bookworm"
LOCK = FOLDER / "requirements.lock"
COMMON_PACKAGES = ("ca-certificates", "curl", "iproute2", "iptables", "mount", "nftables", "tini")
FAILURE_LINES = 15
"""How much of the output of a failed build is shown."""

BuildContext = dict[str, bytes]
"""The content of each file by its path."""


class Recipe(NamedTuple):
    """What an image adds to the shared ``Dockerfile``: its last steps, Debian packages, and Python packages."""

    steps: Path
    packages: tuple[str, ...]
    locks: tuple[Path, ...] = (LOCK,)

    def collect_context(self) -> BuildContext:
        parts = {"Dockerfile": (FOLDER / "Dockerfile", self.steps), LOCK.name: self.locks}
        return {name: b"".join(map(Path.read_bytes, files)) for name, files in parts.items()} | _collect_source()

    def list_build_arguments(self, base: str) -> dict[str, str]:
        base = base or os.environ.get("PODIUM_BASE_IMAGE") or DEFAULT_BASE_IMAGE
        return {"BASE_IMAGE": base, "PACKAGES": " ".join(self.packages)}


DAEMON = Recipe(FOLDER / "daemon.Dockerfile", (*COMMON_PACKAGES, "docker.io"))


class DaemonImage:
    """The image in ``$PODIUM_IMAGE``, or else the image of this installation on the base ``$PODIUM_BASE_IMAGE``."""

    def __init__(self, base: str = "") -> None:
        self._arguments = DAEMON.list_build_arguments(base)
        self._context = {} if os.environ.get("PODIUM_IMAGE") else DAEMON.collect_context()
        self.name = os.environ.get("PODIUM_IMAGE") or format_image_name(self._context, self._arguments["BASE_IMAGE"])

    def provide(self, engine: Engine, report: Callable[[str], None]) -> None:
        """Build or pull the image unless the engine has it. Raises ``CommandError``."""
        if engine.query("images", "--quiet", self.name):
            return
        if self._context:
            build_image(engine, self.name, self._context, self._arguments, report)
        else:
            _run_reported(engine, f"pulling the image {self.name}", ("pull", self.name), report)


def build_image(
    engine: Engine, name: str, context: BuildContext, arguments: Mapping[str, str], report: Callable[[str], None]
) -> None:
    """Raises ``CommandError``."""
    with tempfile.TemporaryDirectory(prefix="podium-image-") as folder:
        for path, content in context.items():
            Path(folder, path).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, path).write_bytes(content)
        options = [f"--build-arg={key}={value}" for key, value in arguments.items()]
        command = ("build", "--force-rm", f"--tag={name}", *options, folder)
        _run_reported(engine, f"building the image {name}", command, report)


def _run_reported(engine: Engine, activity: str, command: Sequence[str], report: Callable[[str], None]) -> None:
    report(f"{activity} on {engine.address.url}; the first time, this takes a few minutes")
    output: list[str] = []
    try:
        output.extend(engine.stream(*command))
    except EngineError as error:
        for line in output[-FAILURE_LINES:-1]:
            report(line)
        raise CommandError(f"podium: {activity} has failed: {error.reason}") from error


def _collect_source() -> BuildContext:
    context = {}
    root = FOLDER.parents[2]
    for package in PACKAGES:
        for folder, subfolders, names in os.walk(root / package):
            subfolders[:] = [name for name in subfolders if name not in EXCLUDED_FOLDERS and not name.startswith(".")]
            for path in (Path(folder, name) for name in names if not name.startswith(".")):
                context[f"source/{path.relative_to(root).as_posix()}"] = path.read_bytes()
    return context


def format_image_name(context: BuildContext, base: str) -> str:
    digest = hashlib.sha256(base.encode())
    for name, content in sorted(context.items()):
        digest.update(f"\0{name}\0{len(content)}\0".encode() + content)
    return f"{REPOSITORY}:{__version__}-{digest.hexdigest()[:12]}"


def is_built_image(name: str) -> bool:
    """Whether Podium has chosen the name of an image, and may therefore remove the image."""
    return re.fullmatch(rf"{REPOSITORY}:.+-[0-9a-f]{{12}}", name) is not None


def main() -> int:
    """The command line of ``make image``."""
    parser = argparse.ArgumentParser(prog=f"python -m {__spec__.name}", description="Build the image of Podium.")
    parser.add_argument("--base", default="", help=f"a Debian image with Python (default {DEFAULT_BASE_IMAGE})")
    parser.add_argument("--tag", default=f"{REPOSITORY}:{__version__}", help="the image's name (default %(default)s)")
    options = parser.parse_args()
    os.environ.pop("PODIUM_IMAGE", None)
    try:
        engine, image = Engine.from_environment(), DaemonImage(options.base)
        image.provide(engine, print)
        engine.run("tag", image.name, options.tag)
    except CommandError as error:
        return print_error(str(error))
    print(f"built {options.tag}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
