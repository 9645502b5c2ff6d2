"""The directories of local volumes on one machine."""

import pytest

from actors import Refused
from orchestrator.client.nodes.volumes import ManageVolumeDirectory, VolumeDirectory
from orchestrator.kubelet.volumes.local import LocalVolumeDirectories

pytestmark = pytest.mark.real_loop


def create_volume(data_dir):
    directory = data_dir / "claims" / "volume"
    (directory / "below").mkdir(parents=True)
    return directory


async def test_a_directory_is_created_once_and_removed_with_its_content(tmp_path):
    local, directory = LocalVolumeDirectories(tmp_path / "claims", ["n1"]), tmp_path / "claims" / "volume"
    create, remove = (ManageVolumeDirectory(action, "/server/claims/volume") for action in ("create", "remove"))
    assert await local.handle_request(create) == VolumeDirectory(("n1",), str(directory), exists=True)
    assert directory.stat().st_mode & 0o7777 == 0o777
    (directory / "file").touch()
    assert (await local.handle_request(create)).has_files
    for _ in range(2):
        assert not (await local.handle_request(remove)).exists
    assert list(directory.parent.iterdir()) == []


@pytest.mark.parametrize("place", ["elsewhere", "claims/..", "claims/volume/below", "claims", ""])
async def test_only_volume_directories_are_removed(tmp_path, place):
    directory = create_volume(tmp_path)
    (tmp_path / "elsewhere").mkdir()
    local = LocalVolumeDirectories(tmp_path / "claims", ["n1"], remote_provisioner=True)
    with pytest.raises(Refused, match="expected the path of a directory in"):
        await local.handle_request(ManageVolumeDirectory("remove", f"{tmp_path}/{place}", legacy=True))
    assert (directory / "below").is_dir()
    assert (tmp_path / "elsewhere").is_dir()


@pytest.mark.parametrize("legacy", [False, True])
@pytest.mark.parametrize("remote_provisioner", [False, True])
async def test_a_copy_of_a_cluster_leaves_the_volumes_of_the_original_alone(tmp_path, legacy, remote_provisioner):
    original = create_volume(tmp_path / "original")
    (tmp_path / "original" / "pki").mkdir()
    copy = LocalVolumeDirectories(tmp_path / "copy" / "claims", ["n1"], remote_provisioner=remote_provisioner)
    assert not (await copy.handle_request(ManageVolumeDirectory("inspect", str(original), legacy))).exists
    await copy.handle_request(ManageVolumeDirectory("remove", str(original), legacy))
    assert (original / "below").is_dir()


def test_a_joined_node_finds_a_legacy_volume_at_the_path_of_the_server(tmp_path):
    directory = create_volume(tmp_path / "server")
    local = LocalVolumeDirectories(tmp_path / "node" / "claims", ["n1"], remote_provisioner=True)
    assert local.resolve_path(str(directory), legacy=True) == directory
    assert local.resolve_path(str(directory), legacy=False) == tmp_path / "node" / "claims" / "volume"


def test_a_member_of_a_moved_group_finds_a_legacy_volume_that_another_member_provisioned(tmp_path):
    directory = create_volume(tmp_path / "member-1")
    local = LocalVolumeDirectories(tmp_path / "member-2" / "claims", ["node-2-1"], remote_provisioner=True)
    assert local.resolve_path("/before/member-1/claims/volume", legacy=True) == directory


async def test_the_directories_with_files_are_listed_on_request(tmp_path):
    directory = create_volume(tmp_path)
    for name in ("empty", "lost+found/file", ".restore-1/volume"):
        (directory.parent / name).mkdir(parents=True)
    request = ManageVolumeDirectory("inspect", "/claims/any", with_siblings=True)
    assert (await LocalVolumeDirectories(directory.parent, ["n1"]).handle_request(request)).siblings == ("volume",)


@pytest.mark.parametrize(
    ("own", "other", "is_remote"),
    [("member-1", "other", True), ("other", "member-1", True), ("member-1", "member-2", False)],
)
def test_only_members_of_one_group_share_legacy_volumes(tmp_path, own, other, is_remote):
    directory = create_volume(tmp_path / other)
    (tmp_path / other / "pki").mkdir()
    local = LocalVolumeDirectories(tmp_path / own / "claims", ["n1"], remote_provisioner=is_remote)
    assert local.resolve_path(str(directory), legacy=True) == tmp_path / own / "claims/volume"
