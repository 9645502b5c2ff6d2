"""An image of PostgreSQL from the Debian package on this machine, for CloudNativePG."""

import io
import subprocess
import tarfile
from pathlib import Path

from orchestrator.kubelet.runtime.images.host_files import list_shared_libraries
from tests.e2e.binaries import skip_unavailable
from tests.e2e.images import BUSYBOX

PROGRAMS = Path("/usr/lib/postgresql")
FILES = ("/usr/share/postgresql", "/usr/share/zoneinfo", "/usr/lib/locale/C.utf8")
APPLETS = ("sh", "cat", "env", "id", "ls", "sleep", "test")
JIT = "llvmjit"
"""The part of file names that belong to the compiler of queries, which is optional and needs 100 MB of libraries."""
OWNER = 26
ACCOUNT = f"postgres:x:{OWNER}:{OWNER}::/var/lib/postgresql:/bin/sh\n"


def import_postgres_image() -> str:
    """Import the image and return its name, whose tag is the version."""
    candidates = sorted(PROGRAMS.glob("*/bin"))
    if not candidates or not BUSYBOX.exists():
        skip_unavailable("no PostgreSQL (Debian: postgresql) or static busybox (busybox-static)")
    programs = candidates[-1]
    version_output = subprocess.run(
        [programs / "postgres", "--version"], check=True, capture_output=True, text=True
    ).stdout
    name = f"ghcr.io/cloudnative-pg/postgresql:{version_output.split()[2]}"
    changes = (f"USER {OWNER}", f"ENV PATH={programs}:/usr/bin", "ENV LANG=C.UTF-8")
    options = [argument for change in changes for argument in ("--change", change)]
    subprocess.run(
        ["docker", "import", *options, "-", name], input=_build_archive(programs), check=True, capture_output=True
    )
    return name


def _build_archive(programs: Path) -> bytes:
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for link, target in (
            ("bin", "usr/bin"),
            ("lib", "usr/lib"),
            *((f"usr/bin/{name}", "busybox") for name in APPLETS),
        ):
            entry = tarfile.TarInfo(link)
            entry.type, entry.linkname = tarfile.SYMTYPE, target
            tar.addfile(entry)
        for path in (str(programs.parent), *FILES):
            tar.add(path, path.lstrip("/"), filter=lambda entry: None if JIT in entry.name else entry)
        tar.add(BUSYBOX, "usr/bin/busybox")
        for library in _find_libraries(programs.parent):
            tar.add(library.resolve(), str(library).replace("/lib/", "/usr/lib/", 1).lstrip("/"))
        account = tarfile.TarInfo("etc/passwd")
        account.size = len(ACCOUNT)
        tar.addfile(account, io.BytesIO(ACCOUNT.encode()))
        for folder in ("tmp", "run", "var/lib/postgresql"):
            entry = tarfile.TarInfo(folder)
            entry.type, entry.mode = tarfile.DIRTYPE, 0o1777
            tar.addfile(entry)
    return archive.getvalue()


def _find_libraries(folder: Path) -> list[Path]:
    """The shared libraries that its programs and extensions load, and the loader."""
    files = [str(path) for path in (*folder.glob("bin/*"), *folder.glob("lib/*.so")) if JIT not in path.name]
    return [Path(path) for path in list_shared_libraries(files)]
