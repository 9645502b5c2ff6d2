"""Generates the data of the releases in orchestrator/version.py. With a new release, also prints the work list."""

import argparse
import re
import shutil
import sys
from typing import NamedTuple

from orchestrator.version import DEFAULT_RELEASE, NEWEST_RELEASE
from tools.kubernetes.files import GENERATED, REPOSITORY, build_files, write_files
from tools.kubernetes.source import Source, SourceError
from tools.kubernetes.work_list import format_work_list

VERSION_FILE = REPOSITORY / "orchestrator" / "version.py"


class Releases(NamedTuple):
    default: Source
    newest: Source


def parse_release(text: str) -> Source:
    if not re.fullmatch(r"v?1\.\d+\.\d+(-(alpha|beta|rc)\.\d+)?", text):
        raise argparse.ArgumentTypeError(f"expected a release of the form 1.N.N or 1.N.N-rc.N, found {text!r}")
    return Source(text.removeprefix("v"))


def plan_releases(current: Releases, release: Source, *, as_default: bool) -> Releases:
    """The releases after ``release`` was adopted. Raises ``ValueError`` if a version would be left without data."""
    default = release if as_default or release.minor == current.default.minor else current.default
    newest = release if release.minor >= current.newest.minor else current.newest
    if release.minor < current.default.minor:
        raise ValueError(f"{release.release} is older than the default release {current.default.release}")
    if newest.minor > default.minor + 1:
        raise ValueError(f"make 1.{newest.minor - 1} the default release first, with ARGS=--default")
    return Releases(default, newest)


def write_releases(releases: Releases) -> None:
    """Write the generated files and the names of the releases. Nothing changes if a generator fails."""
    folders = {source.minor: build_files(source) for source in dict.fromkeys(releases)}
    for minor, files in folders.items():
        for path in write_files(minor, files):
            print(f"wrote {path.relative_to(REPOSITORY)}", file=sys.stderr)
    for folder in set(GENERATED.glob("1.*")) - {GENERATED / f"1.{minor}" for minor in folders}:
        shutil.rmtree(folder)
    text = VERSION_FILE.read_text(encoding="utf-8")
    for role, source in releases._asdict().items():
        text = re.sub(rf'(?<=^{role.upper()}_RELEASE = ")[^"]*', source.release, text, flags=re.MULTILINE)
    VERSION_FILE.write_text(text, encoding="utf-8")


def main() -> None:
    parser = argparse.ArgumentParser(prog="make kubernetes", description=__doc__)
    parser.add_argument("release", nargs="?", type=parse_release, help="the release to adopt")
    parser.add_argument("--default", action="store_true", help="serve this release by default")
    options = parser.parse_args()
    current = Releases(Source(DEFAULT_RELEASE), Source(NEWEST_RELEASE))
    release = options.release
    try:
        write_releases(plan_releases(current, release, as_default=options.default) if release else current)
        if release:
            earlier = [source for source in current if source.minor <= release.minor and source != release]
            print(format_work_list(earlier[-1] if earlier else release, release))
    except (SourceError, ValueError) as error:
        sys.exit(f"{parser.prog}: {error}")


if __name__ == "__main__":
    main()
