"""Who may use the volumes of a pod."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from actors import LoopClock
from orchestrator.api.volumes import build_node_affinity
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, SECRETS
from orchestrator.client.nodes.volumes import ManageVolumeDirectory
from orchestrator.client.protocol import Identity
from orchestrator.kubelet.container_config.downward import PodPlacement
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Relabel
from orchestrator.kubelet.volumes.access import VolumeAccess
from orchestrator.kubelet.volumes.local import LocalVolumeDirectories
from orchestrator.kubelet.volumes.payload import build_volume_payload
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volumes import PodVolumes
from tests.kubelet.pod_builders import container, manifest, view
from tests.support.harness import FakeApiHarness

pytestmark = pytest.mark.real_loop

GROUP = 4711 if os.geteuid() == 0 else os.getegid()
PLACEMENT = PodPlacement("node-1", "127.0.0.1", "", 1000, 1, 1)
PROVISIONED = {"metadata": {"name": "v", "annotations": {"pv.kubernetes.io/provisioned-by": "podium.io/local"}}}
CLAIM = {"name": "data", "persistentVolumeClaim": {"claimName": "c"}}


class VolumeHarness(FakeApiHarness):
    """Prepares the volumes of pods and shows their modes and groups."""

    IDENTITY = Identity("system:node:node-1")
    folder: Path
    volumes: PodVolumes

    async def prepare(self, *volumes: dict[str, Any], uid: str = "u1", **security: Any) -> None:
        self.pod = view(manifest(container(), uid=uid))
        self.spec = {"containers": [{}], "volumes": list(volumes), "securityContext": security}
        await self.volumes.prepare(self.pod, self.spec, PLACEMENT)

    async def mode(self, name: str, file: str = "") -> tuple[str, int]:
        status = (await self.volumes.find_path(self.pod, self.spec, name) / file).stat()
        return oct(status.st_mode & 0o7777), status.st_gid

    async def provision(self, holder: str = "node-1") -> None:
        """A local volume that was provisioned before the data directory moved. It has no place without ``holder``."""
        spec: dict[str, Any] = {"hostPath": {"path": "/before/claims/data", "type": "Directory"}}
        await self.volumes.local.handle_request(ManageVolumeDirectory("create", spec["hostPath"]["path"]))
        await self.claim(
            **PROVISIONED, spec=spec | ({"nodeAffinity": build_node_affinity((holder,))} if holder else {})
        )

    async def claim(self, **source: Any) -> None:
        """A bound claim ``c`` with a volume of ``source``."""
        metadata = {"name": "c", "namespace": "default"}
        spec = {"volumeName": "v"}
        await self.client.create(
            PERSISTENTVOLUMECLAIMS, {"metadata": metadata, "spec": spec, "status": {"phase": "Bound"}}
        )
        await self.client.create(PERSISTENTVOLUMES, {"metadata": {"name": "v"}} | source)


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[VolumeHarness]:
    async with VolumeHarness.start() as harness:
        harness.folder = tmp_path
        local = LocalVolumeDirectories(tmp_path / "claims", ["node-1"])
        harness.volumes = PodVolumes(tmp_path / "volumes", VolumeSources(harness.client, LoopClock()), local=local)
        yield harness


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
    await node.prepare(CLAIM, uid="u4", fsGroup=GROUP)
    assert (await node.mode("data", "private"))[0] == "0o660"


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
