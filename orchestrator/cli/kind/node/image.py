"""``podium node-image``: builds the node image for kind."""

import argparse
import sys
from functools import partial
from pathlib import Path

from orchestrator.api.features.gates import parse_version
from orchestrator.cli.container.engine import Engine
from orchestrator.cli.container.image import COMMON_PACKAGES, DEFAULT_BASE_IMAGE, LOCK, Recipe, build_image
from orchestrator.cli.errors import CommandError
from orchestrator.version import DEFAULT_MINOR, NEWEST_MINOR, OLDEST_MINOR, RELEASES

FOLDER = Path(__file__).parent
STORAGE_PACKAGES = ("e2fsprogs", "nfs-common", "open-iscsi")
"""Storage drivers run these programs of the node, and kind's own image has them."""
NOTES_FILE = "/kind/notes"
"""Has a line for each part that the image lacks."""
NODE = Recipe(
    FOLDER / "node.Dockerfile",
    (*COMMON_PACKAGES, "containerd", "containernetworking-plugins", "kmod", "procps", "runit"),
    (LOCK, FOLDER / "requirements.lock"),
)


def arguments(parser: argparse.ArgumentParser) -> None:
    versions = f"1.{OLDEST_MINOR} to 1.{NEWEST_MINOR} (default 1.{DEFAULT_MINOR})"
    parser.add_argument("--kubernetes-version", metavar="VERSION", help=versions)
    parser.add_argument("--tag", metavar="NAME", help="the image's name (default podium-node:vVERSION)")
    parser.add_argument(
        "--base", default="", metavar="IMAGE", help=f"default: $PODIUM_BASE_IMAGE, or {DEFAULT_BASE_IMAGE}"
    )


def run(options: argparse.Namespace) -> int:
    """Standard output has only the image's name."""
    try:
        minor = parse_version(options.kubernetes_version) if options.kubernetes_version else DEFAULT_MINOR
    except ValueError as error:
        raise CommandError(f"podium node-image: {error}", code=2) from error
    name, version = options.tag or f"podium-node:v1.{minor}", RELEASES.get(minor, f"1.{minor}.0")
    variables = NODE.list_build_arguments(options.base) | {"KUBERNETES_VERSION": f"v{version}"}
    variables["STORAGE_PACKAGES"] = " ".join(STORAGE_PACKAGES)
    variables["IS_DEFAULT_BASE"] = "true" if variables["BASE_IMAGE"] == DEFAULT_BASE_IMAGE else ""
    engine, report = Engine.from_environment(), partial(print, file=sys.stderr)
    build_image(engine, name, NODE.collect_context(), variables, report)
    if not variables["IS_DEFAULT_BASE"]:
        for note in engine.run("run", "--rm", "--network=none", "--entrypoint=cat", name, NOTES_FILE).splitlines():
            report(f"note: {note}")
    print(name)
    return 0
