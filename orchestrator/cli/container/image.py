"""Builds the image of Podium from the files of this installation, so it needs neither a checkout nor a registry.

The tag contains a digest of the files. A command therefore always starts a daemon of its own version.
"""

from __future__ import annotations

import argparse
import hashlib
import os
import re
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from orchestrator.cli.container.engine import Engine, EngineError
from orchestrator.cli.errors import CommandError, print_error
from orchestrator.version import __version__

REPOSITORY = "podium"
FOLDER = Path(__file__).parent
PACKAGES = ("actors", "orchestrator", "podium", "pytest_podium")
EXCLUDED_FOLDERS = ("__pycache__", "node_modules")
DEFAULT_BASE_IMAGE = "debian:bookworm-slim"
FAILURE_LINES = 15
"""How much of the output of a failed build is shown."""

BuildContext = dict[str, bytes]
"""The content of each file by its path."""


class DaemonImage:
    """The image in ``$PODIUM_IMAGE``, or else the image of this installation on the base ``$PODIUM_BASE_IMAGE``."""

    def __init__(self, base: str = "") -> None:
        self._base = base or os.environ.get("PODIUM_BASE_IMAGE") or DEFAULT_BASE_IMAGE
        self._context = {} if os.environ.get("PODIUM_IMAGE") else collect_build_context()
        self.name = os.environ.get("PODIUM_IMAGE") or format_image_name(self._context, self._base)

    def provide(self, engine: Engine, report: Callable[[str], None]) -> None:
        """Build or pull the image unless the engine has it. Raises ``CommandError``."""
        if engine.query("images", "--quiet", self.name):
            return
        verb = "building" if self._context else "pulling"
        report(f"{verb} the image {self.name} on {engine.address.url}; the first time, this takes a few minutes")
        output: list[str] = []
        try:
            with tempfile.TemporaryDirectory(prefix="podium-image-") as folder:
                for name, content in self._context.items():
                    Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
                    Path(folder, name).write_bytes(content)
                build = ("build", "--force-rm", f"--tag={self.name}", f"--build-arg=BASE_IMAGE={self._base}", folder)
                output.extend(engine.stream(*(build if self._context else ("pull", self.name))))
        except EngineError as error:
            for line in output[-FAILURE_LINES:-1]:
                report(line)
            raise CommandError(f"podium: {verb} the image {self.name} has failed: {error.reason}") from error


def collect_build_context() -> BuildContext:
    context = {name: (FOLDER / name).read_bytes() for name in ("Dockerfile", "requirements.lock")}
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
    parser.add_argument("--base", default="", help=f"a Debian image to build on (default {DEFAULT_BASE_IMAGE})")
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
