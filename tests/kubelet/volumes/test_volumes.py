"""Who may use the volumes of a pod."""

import os
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest
from structlog.testing import capture_logs

from actors import LoopClock
from orchestrator.api.volumes import build_node_affinity
from orchestrator.client.kinds import PERSISTENTVOLUMES, SECRETS
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.support import select_support
from orchestrator.kubelet.runtime.runtime import Relabel
from orchestrator.kubelet.settings import PathMapping
from orchestrator.kubelet.support import RuntimeSupport
from orchestrator.kubelet.volumes.access import VolumeAccess
from orchestrator.kubelet.volumes.mount_options import describe_ignored_options
from orchestrator.kubelet.volumes.ownership import has_fs_group
from orchestrator.kubelet.volumes.payload import build_volume_payload
from orchestrator.kubelet.volumes.sources import VolumeSources
from tests.kubelet.pod_builders import container, manifest, view
from tests.kubelet.volumes.harness import CLAIM, GROUP, PLACEMENT, PROVISIONED, VolumeHarness

pytestmark = pytest.mark.real_loop


@pytest.mark.parametrize(
    ("security", "expected"),
    [({}, ("0o777", os.getegid())), ({"fsGroup": GROUP}, ("0o2777", GROUP))],
)
async def test_an_empty_directory_is_for_everybody(
    node: VolumeHarness, security: dict[str, Any], expected: object
) -> None:
    await node.prepare({"name": "tmp", "emptyDir": {}}, **security)
    assert await node.mode("tmp") == expected


@pytest.mark.parametrize(
    ("mode", "security", "expected"),
    [
        (None, {}, "0o644"),
        (0o400, {}, "0o400"),
        (0, {}, "0o0"),
        (0o400, {"fsGroup": GROUP}, "0o440"),
    ],
)
async def test_a_private_secret_is_readable_for_the_group(
    node: VolumeHarness, mode: int | None, security: dict[str, Any], expected: str
) -> None:
    await node.client.create(SECRETS, {"metadata": {"name": "s", "namespace": "default"}, "data": {"key": "eA=="}})
    body = {"secretName": "s"} | ({} if mode is None else {"defaultMode": mode})
    await node.prepare({"name": "keys", "secret": body}, **security)
    assert (await node.mode("keys", "key"))[0] == expected


async def test_a_provisioned_directory_is_for_everybody_and_gets_the_group(node: VolumeHarness, tmp_path: Path) -> None:
    await node.provision()
    await node.prepare(CLAIM)
    assert (await node.mode("data"))[0] == "0o777"
    await node.volumes.remove_pod_volumes("u1")
    await node.prepare(CLAIM, uid="u2", fsGroup=GROUP)
    assert await node.mode("data") == ("0o2777", GROUP)


async def test_files_keep_their_modes_if_the_root_has_the_group_already(node: VolumeHarness, tmp_path: Path) -> None:
    await node.provision()
    await node.prepare(CLAIM, fsGroup=GROUP)
    (tmp_path / "claims" / "data" / "private").touch(0o600)
    await node.volumes.remove_pod_volumes("u1")
    await node.prepare(CLAIM, uid="u2", fsGroup=GROUP, fsGroupChangePolicy="OnRootMismatch")
    assert (await node.mode("data", "private"))[0] == "0o600"
    await node.prepare(CLAIM, uid="u3", fsGroup=GROUP)
    assert (await node.mode("data", "private"))[0] == "0o600", "another pod uses the volume"
    await node.volumes.remove_pod_volumes("u2")
    await node.volumes.remove_pod_volumes("u3")
    await node.prepare(CLAIM, uid="u4", fsGroup=GROUP, fsGroupChangePolicy="Always")
    assert (await node.mode("data", "private"))[0] == "0o660"


@pytest.mark.parametrize(("is_provisioned", "mode"), [(True, "0o600"), (False, "0o660")])
async def test_only_a_provisioned_directory_keeps_its_modes_by_default(node, tmp_path, is_provisioned, mode):
    await (node.provision() if is_provisioned else node.claim(spec={"local": {"path": str(tmp_path)}}))
    await node.prepare(CLAIM, fsGroup=GROUP)
    (await node.find_path("data") / "private").touch(0o600)
    await node.volumes.remove_pod_volumes("u1")
    await node.prepare(CLAIM, uid="u2", fsGroup=GROUP)
    assert (await node.mode("data", "private"))[0] == mode


async def test_a_writer_gets_the_files_of_a_provisioned_directory_after_a_reader_but_only_once(node):
    reader = CLAIM | {"persistentVolumeClaim": CLAIM["persistentVolumeClaim"] | {"readOnly": True}}
    await node.provision()
    await node.prepare(CLAIM)
    file = await node.find_path("data") / "seeded"
    file.touch(0o600)
    await node.volumes.remove_pod_volumes("u1")
    modes = []
    for volume in (reader, CLAIM, reader, CLAIM):
        await node.prepare(volume, fsGroup=GROUP)
        modes.append(file.stat().st_mode & 0o770)
        file.chmod(0o600)
        await node.volumes.remove_pod_volumes("u1")
    assert modes == [0o640, 0o660, 0o600, 0o600]


@pytest.mark.parametrize(("user", "mode", "fits"), [(1000, 0o2777, True), (1000, 0o777, False), (0, 0o2777, False)])
def test_a_root_that_is_open_to_everybody_fits_a_group_that_the_user_cannot_set(
    tmp_path, monkeypatch, user, mode, fits
):
    monkeypatch.setattr(os, "geteuid", lambda: user)
    tmp_path.chmod(mode)
    assert has_fs_group(tmp_path, 4712, read_only=False) is fits


@pytest.mark.parametrize(
    ("options", "is_read_only", "ignored"),
    [(["ro"], True, []), (["ro", "rw"], False, []), (["noatime,ro", "defaults"], True, ["noatime"])],
)
async def test_a_mount_option_of_a_directory_takes_effect_or_is_named(node, tmp_path, options, is_read_only, ignored):
    await node.claim(spec={"local": {"path": str(tmp_path)}, "mountOptions": options})
    await node.prepare(CLAIM, fsGroup=GROUP)
    assert await node.volumes.is_read_only(node.pod, CLAIM) is is_read_only
    assert ((await node.mode("data"))[0] == "0o700") is is_read_only
    warnings = describe_ignored_options(node.volumes.get_directory_options("u1"), RuntimeSupport())
    assert [text.rpartition(": ")[2] for text in warnings] == ignored


@pytest.mark.parametrize(
    ("options", "missing"),
    [(["noexec"], "noexec"), (["nodev,nosuid", "ro"], "nosuid, nodev"), (["noexec", "exec"], "")],
)
async def test_a_directory_is_not_mounted_without_the_protection_that_it_asks_for(node, tmp_path, options, missing):
    await node.claim(spec={"local": {"path": str(tmp_path)}, "mountOptions": options})
    with pytest.raises(RuntimeFailure, match=f"mounted with {missing}; change") if missing else nullcontext():
        await node.prepare(CLAIM)


async def test_a_volume_that_fails_does_not_keep_the_later_volumes_from_being_updated(node):
    await node.client.create(SECRETS, {"metadata": {"name": "s", "namespace": "default"}, "data": {"key": "eA=="}})
    missing = [{"name": name, "configMap": {"name": name}} for name in ("first", "second")]
    with pytest.raises(RuntimeFailure, match='for volume "first"'):
        await node.prepare(*missing, {"name": "keys", "secret": {"secretName": "s"}})
    assert (await node.find_path("keys") / "key").read_text() == "x"


def test_ro_is_named_where_the_runtime_cannot_enforce_it():
    [warning] = describe_ignored_options({"data": ["ro"]}, select_support(own_network=False, confined=False))
    assert warning.endswith("no effect: ro")


async def test_a_missing_provisioned_directory_is_never_created_again(node: VolumeHarness, tmp_path: Path) -> None:
    await node.provision()
    await node.prepare(CLAIM)
    (tmp_path / "claims" / "data").rmdir()
    with pytest.raises(RuntimeFailure, match='claims/data" does not exist'):
        await node.volumes.find_path(node.pod, node.spec, "data")
    with pytest.raises(RuntimeFailure, match='claims/data" does not exist'):
        await node.prepare(CLAIM, uid="u2")
    assert not (tmp_path / "claims" / "data").exists()


async def test_a_volume_of_another_machine_is_not_mounted(node: VolumeHarness) -> None:
    await node.provision("other")
    with pytest.raises(RuntimeFailure, match='persistentvolume "v" is on the machine of node other'):
        await node.prepare(CLAIM)


async def test_a_host_path_of_the_type_directory_must_exist(node: VolumeHarness, tmp_path: Path) -> None:
    await node.claim(spec={"hostPath": {"path": str(tmp_path / "disk"), "type": "Directory"}})
    with pytest.raises(RuntimeFailure, match='disk" does not exist'):
        await node.prepare(CLAIM)


async def test_a_directory_of_the_host_keeps_its_group(node: VolumeHarness, tmp_path: Path) -> None:
    (tmp_path / "host").mkdir(0o700)
    await node.claim(spec={"hostPath": {"path": str(tmp_path / "host")}})
    await node.prepare(CLAIM, fsGroup=GROUP)
    assert (await node.mode("data"))[0] == "0o700"


async def test_a_local_volume_must_exist(node: VolumeHarness, tmp_path: Path) -> None:
    await node.claim(spec={"local": {"path": str(tmp_path / "disk")}})
    with pytest.raises(RuntimeFailure, match=r'path ".*/disk" does not exist'):
        await node.prepare(CLAIM)


@pytest.mark.parametrize("kind", ["CharDevice", "Socket", "File"])
async def test_the_type_of_a_host_path_is_checked(node: VolumeHarness, tmp_path: Path, kind: str) -> None:
    with pytest.raises(RuntimeFailure, match="hostPath type check failed"):
        await node.prepare({"name": "host", "hostPath": {"path": str(tmp_path), "type": kind}})


@pytest.mark.parametrize(("kind", "expected"), [("hostPath", Relabel.NONE), ("local", Relabel.PRIVATE)])
async def test_files_of_the_machine_are_not_relabelled(
    node: VolumeHarness, tmp_path: Path, kind: str, expected: Relabel
) -> None:
    await node.claim(spec={kind: {"path": str(tmp_path)}})
    volumes = (CLAIM, {"name": "host", "hostPath": {"path": str(tmp_path)}}, {"name": "tmp", "emptyDir": {}})
    await node.prepare(*volumes)
    relabels = [await node.volumes.choose_relabel(node.pod, volume, tmp_path) for volume in volumes]
    assert relabels == [expected, Relabel.NONE, Relabel.PRIVATE]


@pytest.mark.parametrize("medium", ["", "Memory"])
@pytest.mark.parametrize(
    ("mode", "security", "expected"),
    [(0o750, {}, "0o750"), (0o1777, {}, "0o1777"), (0o700, {"fsGroup": GROUP}, "0o2770")],
)
async def test_an_empty_directory_has_its_mode(node: VolumeHarness, medium, mode, security, expected) -> None:
    try:
        await node.prepare({"name": "tmp", "emptyDir": {"medium": medium, "mode": mode}}, **security)
        assert (await node.mode("tmp"))[0] == expected
    finally:
        await node.volumes.remove_pod_volumes("u1")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")
@pytest.mark.parametrize("is_projected", [False, True])
async def test_a_file_belongs_to_the_user_of_its_item_or_volume(node: VolumeHarness, is_projected: bool) -> None:
    await node.client.create(SECRETS, {"metadata": {"name": "s", "namespace": "default"}, "data": {"key": "eA=="}})
    items = [{"key": "key", "path": "plain"}, {"key": "key", "path": "root", "user": 0}]
    labels = {"items": [{"path": "name", "fieldRef": {"fieldPath": "metadata.name"}, "user": 7}]}
    sources = [{"secret": {"name": "s", "items": items}}, {"downwardAPI": labels}]
    if is_projected:
        await node.prepare({"name": "v", "projected": {"sources": sources, "defaultUser": 1000}})
    else:
        await node.prepare({"name": "v", "secret": {"secretName": "s", "items": items, "defaultUser": 1000}})
    folder = await node.volumes.find_path(node.pod, node.spec, "v")
    owners = {path.name: path.stat().st_uid for path in (folder / "..data").iterdir()}
    assert owners == {"plain": 1000, "root": 0} | ({"name": 7} if is_projected else {})


@pytest.mark.parametrize(
    ("source", "default_user", "pod_user", "expected"),
    [
        ({}, None, None, (0o644, None)),
        ({}, None, 1, (0o600, 1)),
        ({}, 2, 1, (0o600, 2)),
        ({"user": 0}, 2, 1, (0o600, 0)),
    ],
)
async def test_a_credential_belongs_to_the_most_specific_user(
    node: VolumeHarness, source, default_user, pod_user, expected
):
    projected = {
        "sources": [{"clusterTrustBundle": {"name": "a", "optional": True, "path": "ca", **source}}],
        "defaultUser": default_user,
    }
    pod, sources = view(manifest(container())), VolumeSources(node.client, LoopClock())
    payload = await build_volume_payload(pod, {"projected": projected}, PLACEMENT, sources, VolumeAccess(user=pod_user))
    assert (payload["ca"].mode, payload["ca"].user) == expected


@pytest.mark.parametrize(("kind", "exists"), [("DirectoryOrCreate", Path.is_dir), ("FileOrCreate", Path.is_file)])
async def test_a_missing_host_path_is_created_once(node, tmp_path, kind, exists):
    volumes = {"name": "tmp", "emptyDir": {}}, {"name": "host", "hostPath": {"path": f"{tmp_path}/new", "type": kind}}
    await node.prepare(*volumes)
    os.utime(tmp_path / "new", (0, 0))
    (await node.find_path("tmp") / "kept").touch()
    await node.prepare(*volumes)
    assert (exists(path := await node.find_path("host")), path.stat().st_mtime) == (True, 0)
    assert (await node.find_path("tmp") / "kept").exists()


@pytest.mark.parametrize("kind", ["iscsi", "image", "nfs"])
async def test_an_unsupported_or_undefined_volume_is_named(node, kind):
    with pytest.raises(RuntimeFailure, match=f"volumes of kind '{kind}' are not supported"):
        await node.prepare({"name": "data", kind: {}})
    with pytest.raises(RuntimeFailure, match='volume "other" is not defined'):
        await node.find_path("other")


@pytest.mark.parametrize("read_only", [False, True])
@pytest.mark.parametrize("source", ["persistentVolumeClaim", "csi", "nfs"])
async def test_a_read_only_source_makes_all_mounts_of_its_volume_read_only(node, source, read_only):
    await node.prepare()
    assert await node.volumes.is_read_only(node.pod, {"name": "data", source: {"readOnly": read_only}}) is read_only


@pytest.mark.parametrize(
    ("path", "real", "read_only"), [("node/x", "wide/x", False), ("node/ro/x", "narrow/x", True), ("x", "x", False)]
)
async def test_the_longest_mapping_decides_where_a_path_is_and_whether_it_may_change(
    node, tmp_path, path, real, read_only
):
    wide = PathMapping(f"{tmp_path}/node", f"{tmp_path}/wide")
    node.configure(host_paths=[wide, PathMapping(f"{tmp_path}/node/ro", f"{tmp_path}/narrow", read_only=True)])
    (tmp_path / real).mkdir(0o700, parents=True)
    await node.claim(spec={"local": {"path": f"{tmp_path}/{path}"}})
    volumes = CLAIM, {"name": "host", "hostPath": {"path": f"{tmp_path}/{path}"}}, {"name": "tmp", "emptyDir": {}}
    await node.prepare(*volumes, fsGroup=GROUP, fsGroupChangePolicy="OnRootMismatch")
    assert await node.find_path("data") == await node.find_path("host") == tmp_path / real
    assert [await node.volumes.is_read_only(node.pod, volume) for volume in volumes] == [read_only, read_only, False]
    assert (await node.mode("data"))[0] == ("0o700" if read_only else "0o2770")


@pytest.mark.parametrize(("kind", "problem"), [("local", "expected a block device"), ("iscsi", "has no path on this")])
async def test_a_block_volume_needs_a_device_on_the_node(node, tmp_path, kind, problem):
    await node.claim(**PROVISIONED, spec={kind: {"path": str(tmp_path)}, "volumeMode": "Block"})
    with pytest.raises(RuntimeFailure, match=problem):
        await node.prepare(CLAIM)


@pytest.mark.parametrize(
    ("kind", "content", "is_mounted"),
    [("DirectoryOrCreate", "data", True), ("DirectoryOrCreate", "", False), ("Directory", "data", False)],
)
async def test_a_volume_without_a_node_is_mounted_only_where_an_earlier_release_left_files(
    node, tmp_path, kind, content, is_mounted
):
    (tmp_path / "claims/v" / content).mkdir(parents=True)
    await node.claim(**PROVISIONED, spec={"hostPath": {"path": f"{tmp_path}/claims/v", "type": kind}})
    if not is_mounted:
        with pytest.raises(RuntimeFailure, match='no node holds persistentvolume "v" yet'):
            await node.prepare(CLAIM)
        await node.client.patch(
            PERSISTENTVOLUMES, "v", "", {"spec": {"nodeAffinity": build_node_affinity(("node-1",))}}
        )
    await node.prepare(CLAIM)
    assert await node.find_path("data") == tmp_path / "claims/v"


@pytest.mark.parametrize(("group", "warnings"), [(None, 0), (GROUP, 0), (GROUP + 1, 1)])
async def test_a_second_pod_with_another_group_is_logged_once(node, group, warnings):
    await node.claim(spec={"local": {"path": str(node.folder)}})
    with capture_logs() as entries:
        for uid, fs_group in (("u1", GROUP), ("u2", group), ("u2", group)):
            await node.prepare(CLAIM, uid=uid, fsGroup=fs_group)
    assert (str(entries).count("in use with another fsGroup"), (await node.mode("data"))[1]) == (warnings, GROUP)
