"""Programs of Go modules, kept in ``.cache/operators`` of the checkout, and images of those programs."""

import io
import json
import os
import re
import shutil
import subprocess
import tarfile
from dataclasses import dataclass
from pathlib import Path

from tests.e2e.binaries import skip_unavailable
from tests.e2e.images import BUSYBOX, build_busybox_archive

CACHE = Path(__file__).parents[2] / ".cache" / "operators"
CA_BUNDLE = Path("/etc/ssl/certs/ca-certificates.crt")
SITES = Path(__file__).parent / "sites"
UPGRADED = re.compile(r"^go: upgraded (\S+) \S+ => (v\S+)$", re.MULTILINE)
BUILD_SECONDS = 1800
GO_ENVIRONMENT = {"CGO_ENABLED": "0", "GOWORK": "off", "GOFLAGS": "-buildvcs=false -trimpath -p=1"}


@dataclass(frozen=True)
class GoModule:
    """A released Go module."""

    path: str
    version: str
    shared: bool = True
    """Whether it is compiled with the library versions of ``SITES``. An old module needs its own."""
    replaced: tuple[str, ...] = ()
    """Libraries with other versions than those of ``SITES``, such as ``k8s.io/apiserver v0.36.2``."""

    def folder(self) -> Path:
        """Download the module, and return the folder of its files as released, with the manifests."""
        CACHE.mkdir(parents=True, exist_ok=True)
        download = json.loads(_run_go(CACHE, "mod", "download", "-json", f"{self.path}@{self.version}").stdout)
        return Path(download["Dir"])

    def program(self, package: str = "") -> Path:
        """Build the program of ``package`` of this module, unless it is cached, and return its path."""
        source = f"{self.path}/{package}".rstrip("/")
        build_folder = CACHE / f"{source.replace('/', '_')}@{self.version}"
        program = build_folder / "program"
        if not program.exists():
            build_folder.mkdir(parents=True, exist_ok=True)
            if self.shared:
                _write_go_mod(build_folder, f"{source}@{self.version}", self.replaced)
            elif not (build_folder / "go.mod").exists():
                _run_go(build_folder, "mod", "init", "program")
                _run_go(build_folder, "get", f"{source}@{self.version}")
            _run_go(build_folder, "build", "-ldflags=-s -w", "-o", program.name, source)
        return program


@dataclass(frozen=True)
class GoProject:
    """A released Go module that compiles only inside its own source, where its ``replace`` directives apply."""

    path: str
    version: str
    replaced: tuple[str, ...] = ()

    def folder(self) -> Path:
        """A copy of the module, in which files are writable and scripts executable."""
        folder = CACHE / f"{self.path.replace('/', '_')}@{self.version}"
        if not folder.exists():
            draft = Path(f"{folder}.tmp")
            shutil.copytree(GoModule(self.path, self.version).folder(), draft, dirs_exist_ok=True)
            subprocess.run(["chmod", "-R", "755", draft], check=True)
            for library, version in map(str.split, self.replaced):
                _run_go(draft, "mod", "edit", f"-replace={library}={library}@{version}")
            draft.rename(folder)
        return folder

    def program(self, package: str) -> Path:
        program = self.folder() / "_programs" / Path(package).name
        if not program.exists():
            _run_go(self.folder(), "build", "-mod=mod", "-ldflags=-s -w", "-o", str(program), f"./{package}")
        return program


def _write_go_mod(build_folder: Path, source: str, replaced: tuple[str, ...]) -> None:
    """Write a go.mod for ``source`` with the libraries of ``SITES``, so that Go compiles them once for all programs.

    A module that asks for a newer release of such a library gets the older one, because the newer one is excluded.
    """
    shared = (SITES / "go.mod").read_text()
    shared += "".join(f"replace {library.partition(' ')[0]} => {library}\n" for library in replaced)
    excluded: set[tuple[str, str]] = set()
    while True:
        lines = "".join(f"exclude {library} {version}\n" for library, version in sorted(excluded))
        (build_folder / "go.mod").write_text(f"{shared}\n{lines}")
        shutil.copyfile(SITES / "go.sum", build_folder / "go.sum")
        newer = set(UPGRADED.findall(_run_go(build_folder, "get", source).stderr))
        if not newer:
            return
        excluded |= newer


def build_sites_operator() -> Path:
    """The program of ``SITES``."""
    CACHE.mkdir(parents=True, exist_ok=True)
    _run_go(SITES, "build", "-ldflags=-s -w", "-o", str(CACHE / "sites"), ".")
    return CACHE / "sites"


def import_image(name: str, program: Path, path: str = "/program", *, link: str = "", user: str = "65532") -> None:
    """Import an image that has ``program`` at ``path``, as its entry point, and a symbolic ``link`` to it."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.add(program, path.lstrip("/"))
        if CA_BUNDLE.exists():
            tar.add(CA_BUNDLE.resolve(), str(CA_BUNDLE).lstrip("/"))
        if link:
            entry = tarfile.TarInfo(link.lstrip("/"))
            entry.type, entry.linkname = tarfile.SYMTYPE, path
            tar.addfile(entry)
        scratch = tarfile.TarInfo("tmp")
        scratch.type, scratch.mode = tarfile.DIRTYPE, 0o1777
        tar.addfile(scratch)
    changes = ("--change", f"ENTRYPOINT {json.dumps([path])}", "--change", f"USER {user}")
    subprocess.run(["docker", "import", *changes, "-", name], input=archive.getvalue(), check=True, capture_output=True)


def import_busybox_image(name: str, programs: dict[str, Path], *changes: str) -> None:
    """Import BusyBox with ``programs`` at their paths, and their libraries. ``changes`` are lines of a Dockerfile."""
    # ldd omits the loader of a program without libraries, so the shell supplies the loader.
    listing = subprocess.run(["ldd", "/bin/sh", *programs.values()], capture_output=True, text=True).stdout
    libraries = re.findall(r"(?:(\S+) =>)?\s(/\S+) \(0x", listing)
    files = {f"/lib/{library}" if library else path: Path(path) for library, path in libraries}
    files |= {"/bin/cp": BUSYBOX, "/bin/ln": BUSYBOX} | programs
    first_paths: dict[Path, str] = {}
    with tarfile.open(fileobj=(archive := io.BytesIO(build_busybox_archive())), mode="a") as tar:
        for path, source in files.items():
            if first_paths.setdefault(source, path) == path:
                tar.add(source.resolve(), path)
            else:
                link = tarfile.TarInfo(path.lstrip("/"))
                link.type, link.linkname = tarfile.SYMTYPE, first_paths[source]
                tar.addfile(link)
    options = [f"--change={change}" for change in changes]
    subprocess.run(["docker", "import", *options, "-", name], input=archive.getvalue(), check=True)


def _run_go(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = ["nice", "go", *arguments]
    try:
        result = subprocess.run(
            command,
            cwd=folder,
            env={**os.environ, **GO_ENVIRONMENT},
            capture_output=True,
            text=True,
            timeout=BUILD_SECONDS,
        )
    except FileNotFoundError:
        skip_unavailable("no Go toolchain")
    assert result.returncode == 0, f"go {' '.join(arguments)}: {result.stdout[-2000:]}{result.stderr[-4000:]}"
    return result
