"""hostPath volumes that the daemon may not create. ``tests/e2e/test_setups.py`` tests the engines."""

import os
import shutil
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.host_path import HostPathProvider, Substitutes
from tests.kubelet.pod_builders import container, manifest, view

pytestmark = pytest.mark.real_loop
POD = view(manifest(container()))


@contextmanager
def drop_root():
    user = os.geteuid()
    os.seteuid(user or 65534)
    try:
        yield
    finally:
        os.seteuid(user)


class Machine:
    """The daemon may not write to ``mnt``."""

    def __init__(self, folder):
        self.mnt, self.folder = folder / "mnt", folder / "host-paths"
        self.substitute = Path(f"{self.folder}{self.mnt}")
        self.mnt.mkdir(0o555)

    async def mount(self, name, kind="DirectoryOrCreate"):
        """Uses a new provider, as after a restart or on another node."""
        provider = HostPathProvider(Substitutes(self.folder))
        with drop_root():
            await provider.prepare(POD, self.mnt / name, kind)
            return await provider.find_path(POD, self.mnt / name, kind)

    def create_real_path(self, name):
        self.mnt.chmod(0o755)
        (self.mnt / name).mkdir(parents=True)
        self.mnt.chmod(0o555)


@pytest.fixture
def machine():
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o777)
        yield Machine(Path(folder))


@pytest.mark.parametrize(
    ("kind", "check"), [("", Path.is_dir), ("DirectoryOrCreate", Path.is_dir), ("FileOrCreate", Path.is_file)]
)
async def test_a_path_that_cannot_be_created_gets_a_private_substitute(machine, kind, check):
    assert await machine.mount("data", kind) == machine.substitute / "data"
    assert check(machine.substitute / "data")
    assert machine.folder.stat().st_mode & 0o077 == 0


@pytest.mark.parametrize("kind", ["Directory", "File", "Socket"])
async def test_a_type_that_demands_an_existing_path_creates_nothing(machine, kind):
    with pytest.raises(RuntimeFailure, match="type check failed"):
        await machine.mount("data", kind)
    assert not machine.folder.exists()


async def test_a_substitute_stays_in_use_until_it_is_removed(machine):
    await machine.mount("data")
    machine.create_real_path("data")
    assert await machine.mount("data") == machine.substitute / "data"
    assert await machine.mount("data", "Directory") == machine.mnt / "data"
    shutil.rmtree(machine.substitute / "data")
    assert await machine.mount("data") == machine.mnt / "data"


async def test_a_substitute_hides_neither_the_parent_nor_a_sibling(machine):
    await machine.mount("data/first")
    machine.create_real_path("data/second")
    for name in (".", "data", "data/second"):
        assert await machine.mount(name) == machine.mnt / name


async def test_a_path_that_the_user_cannot_see_gets_no_substitute(machine):
    machine.create_real_path("data")
    machine.mnt.chmod(0)
    with pytest.raises(PermissionError):
        await machine.mount("data")


async def test_a_refresh_does_not_create_a_path_without_a_type(tmp_path):
    await HostPathProvider(Substitutes(tmp_path / "host-paths")).prepare(POD, tmp_path / "server.sock", "")
    assert os.listdir(tmp_path) == []
