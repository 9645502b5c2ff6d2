"""On a node of ``podium kind``, pods write to the machine only through ``extraMounts``."""

from pathlib import Path

import pytest

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.settings import PathMapping
from orchestrator.kubelet.volumes.host_path import Substitutes
from orchestrator.kubelet.volumes.node_files import INTERPRETER_PATHS, Access, NodeFiles, find_access
from tests.kubelet.pod_builders import container, manifest, view
from tests.kubelet.volumes.harness import CLAIM, PLACEMENT, node  # noqa: F401

pytestmark = pytest.mark.real_loop
BEFORE, UPGRADE, AFTER = (f"2026-01-0{day}T00:00:00Z" for day in (1, 2, 3))


class Site:
    """A node, and a directory ``home`` of the machine that has a file."""

    def __init__(self, harness):
        self.harness, self.home = harness, harness.folder / "home"
        self.folder, self.substitutes = harness.folder / "data/nodes/a", Substitutes(harness.folder / "data/host-paths")
        self.folder.mkdir(parents=True)
        self.home.mkdir()
        (self.home / "file").write_text("the user's")
        self.own_home = self.folder / f"files{self.home}"

    def start(self, *mappings, upgraded=False):
        self.files = NodeFiles(self.folder, mappings, self.substitutes, int(parse_time(UPGRADE)) if upgraded else 0)
        self.harness.configure(host_paths=mappings, node_files=self.files)

    async def mount(self, path, kind="DirectoryOrCreate", *, read_only=False, created=AFTER, sub_path=""):
        volumes, pod = self.harness.volumes, view(manifest(container()))
        volume = CLAIM if path is None else {"name": "data", "hostPath": {"path": str(path), "type": kind}}
        spec = {"containers": [{"volumeMounts": [{"name": "data", "readOnly": read_only}]}], "volumes": [volume]}
        await volumes.keep_earlier_host_paths({"metadata": {"creationTimestamp": created}, "spec": spec})
        await volumes.prepare(pod, spec, PLACEMENT)
        self.is_read_only = await volumes.is_read_only(pod, volume)
        place = await volumes.find_path(pod, spec, "data")
        return await volumes.provide_sub_path(pod, spec, volume, place, sub_path) if sub_path else place


@pytest.fixture
def site(node):  # noqa: F811
    return Site(node)


@pytest.mark.parametrize("spelling", ["{}", "/{}/", "/srv/..{}", "/../..{}"])
async def test_a_writable_path_is_a_directory_of_the_node(site, spelling):
    site.start()
    path = await site.mount(spelling.format(site.home))
    assert (path, list(path.iterdir())) == (site.own_home, [])


@pytest.mark.parametrize("path", ["/", "/home", "/root", "/run", "/tmp", "/var", "/var/lib", "/dev/shm", "/proc/1"])
async def test_a_reader_gets_the_nodes_directory_where_the_machine_has_files_of_users(site, path):
    site.start()
    assert await site.mount(path, read_only=True) == site.folder / f"files{path}"
    assert await site.mount(site.home, read_only=True) == site.own_home


async def test_a_reader_sees_the_machines_system_until_the_node_has_the_path(site):
    site.start()
    for path in ("/etc", "/usr", "/usr/bin", "/sys", *INTERPRETER_PATHS):
        assert await site.mount(path, "", read_only=True) == Path(path)
    own = await site.mount("/usr/bin")
    assert await site.mount("/usr/bin", read_only=True) == own == site.folder / "files/usr/bin"


async def test_a_link_among_the_system_files_does_not_show_a_users_files(site, monkeypatch):
    (system := site.harness.folder / "system").mkdir()
    (system / "link").symlink_to(site.home)
    monkeypatch.setattr("orchestrator.kubelet.volumes.node_files.READABLE_TREES", (str(system),))
    site.start()
    assert await site.mount(system, read_only=True) == system
    assert await site.mount(system / "link", read_only=True) == site.folder / f"files{system}/link"


@pytest.mark.parametrize("upgraded", [False, True])
async def test_a_reader_of_the_root_gets_the_system_directories_in_it(site, upgraded):
    site.start(upgraded=upgraded)
    root = await site.mount("/", "Directory", read_only=True)
    mounts = site.files.list_inner_mounts("/", root, Access.READ)
    assert {"etc": Path("/etc"), "usr": Path("/usr"), "proc": Path("/proc")}.items() <= mounts.items()
    assert all((root / name).is_dir() for name in mounts)
    assert site.files.list_inner_mounts("/", root, Access.WRITE) == {}
    assert await site.mount("/", read_only=True, sub_path="etc/passwd") == Path("/etc/passwd")
    assert not list((await site.mount("/", read_only=True, sub_path=str(site.home)[1:])).iterdir())
    assert await site.mount("/bin", read_only=True) == Path("/bin")


async def test_the_machines_devices_come_without_its_shared_memory(site):
    site.start()
    assert await site.mount("/dev", read_only=True) == Path("/dev")
    assert await site.mount("/dev", read_only=True, sub_path="shm") == site.folder / "files/dev/shm"


async def test_a_node_has_the_standard_directories_but_not_the_users(site):
    site.start()
    assert (await site.mount("/tmp", "Directory")).stat().st_mode & 0o7777 == 0o1777
    assert await site.mount("/var/run", "Directory") == await site.mount("/run") == site.folder / "files/run"
    for path, kind in ((site.home, "Directory"), (site.home / "file", "File")):
        with pytest.raises(RuntimeFailure, match="type check failed"):
            await site.mount(path, kind)


@pytest.mark.parametrize(("path", "kind"), [("/etc/passwd", "File"), ("/usr/share", "Directory")])
async def test_the_system_files_of_the_machine_are_read_only(site, path, kind):
    site.start()
    assert (await site.mount(path, kind), site.is_read_only) == (Path(path), True)


@pytest.mark.parametrize(
    ("path", "access", "is_shared"),
    [
        *((path, Access.WRITE, True) for path in ("/proc", "/proc/sys", "/sys", "/dev/null", "/var/run/cdi")),
        *((path, Access.PRIVILEGED, False) for path in ("/", "/dev/shm", "/dev/fd", "/proc/1/root", "/proc/self/cwd")),
        ("/dev", Access.PRIVILEGED, True),
        ("/dev", Access.WRITE, False),
    ],
)
async def test_only_the_kernels_files_are_shared(site, path, access, is_shared):
    site.start()
    assert site.files.locate(path, path, access) == (Path(path) if is_shared else site.folder / f"files{path}")


def test_one_writing_container_makes_a_volume_writable():
    reader, writer = ({"volumeMounts": [{"name": "data", "readOnly": value}]} for value in (True, False))
    privileged = writer | {"securityContext": {"privileged": True}}
    specs = [
        {"containers": [reader], "ephemeralContainers": others} for others in ([], [privileged, writer], [privileged])
    ]
    assert [find_access(spec, "data") for spec in specs] == list(Access)


async def test_an_extra_mount_leads_to_the_machine_and_its_parent_is_refused(site):
    site.start(PathMapping("/srv/site", str(site.home)), PathMapping("/models", str(site.home), True))
    assert (await site.mount("/srv/site"), site.is_read_only) == (site.home, False)
    assert (await site.mount("/models"), site.is_read_only) == (site.home, True)
    with pytest.raises(RuntimeFailure, match="mount /srv/site itself"):
        await site.mount("/srv")
    with pytest.raises(RuntimeFailure, match="is read-only"):
        await site.mount("/models/new")


async def test_a_sub_path_is_created_on_the_node_but_not_among_the_files_of_the_machine(site):
    site.start(PathMapping("/models", str(site.home), True))
    await site.harness.claim(spec={"local": {"path": "/models"}})
    for path in ("/models", None):
        assert await site.mount(path, read_only=True, sub_path="file") == site.home / "file"
        with pytest.raises(RuntimeFailure, match="which is read-only"):
            await site.mount(path, read_only=True, sub_path="new")
    with pytest.raises(RuntimeFailure, match="which is read-only"):
        await site.mount("/etc", read_only=True, sub_path="podium-new")
    assert await site.mount(site.home, sub_path="new") == site.own_home / "new"
    assert not (site.home / "new").exists()


@pytest.mark.parametrize("parent", ["/work", "/shared"])
async def test_a_symbolic_link_does_not_lead_to_the_machine(site, parent):
    site.start(PathMapping("/shared", str(site.harness.folder / "shared")))
    (await site.mount(parent) / "link").symlink_to(site.home)
    with pytest.raises(RuntimeFailure, match="symbolic link"):
        await site.mount(f"{parent}/link/new")
    assert not (site.home / "new").exists()


@pytest.mark.parametrize("source", ["hostPath", "local"])
@pytest.mark.parametrize("upgraded", [False, True])
async def test_a_persistent_volume_is_on_the_node_unless_it_is_from_before_the_upgrade(site, source, upgraded):
    site.start(upgraded=upgraded)
    metadata = {"name": "v", "creationTimestamp": BEFORE}
    assert site.files.locate_persistent_volume(str(site.home), metadata) == (site.home if upgraded else site.own_home)
    site.own_home.mkdir(parents=True)
    await site.harness.claim(spec={source: {"path": str(site.home)}})
    assert await site.mount(None) == (site.home if upgraded else site.own_home)


async def test_an_upgraded_node_keeps_the_paths_of_its_pods_for_later_pods(site):
    site.start(upgraded=True)
    assert await site.mount(site.home, created=BEFORE) == site.home
    site.start()
    assert await site.mount(site.home) == site.home


async def test_an_upgraded_node_keeps_its_substitutes(site):
    substitute = site.substitutes.mark(Path("/mnt/podium-data"))
    substitute.mkdir(parents=True)
    site.start(upgraded=True)
    assert await site.mount("/mnt/podium-data") == substitute


async def test_an_upgraded_node_refuses_other_paths_with_files_until_it_has_them(site):
    site.start(upgraded=True)
    with pytest.raises(RuntimeFailure, match=f"copy them to {site.own_home}"):
        await site.mount(site.home)
    site.own_home.mkdir(parents=True)
    assert await site.mount(site.home) == site.own_home
