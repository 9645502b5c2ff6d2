"""A CSI driver whose volumes are directories of the machine: identity, controller, node and registration.

``python -m tests.csi.driver`` runs it as a program. Its state is in files, so that it survives a restart.
"""

import argparse
import asyncio
import hashlib
import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from google.protobuf.timestamp_pb2 import Timestamp
from google.protobuf.wrappers_pb2 import BoolValue
from grpclib.const import Cardinality, Handler, Status
from grpclib.exceptions import GRPCError
from grpclib.server import Server

from orchestrator.kubelet.csi import api_pb2 as api
from orchestrator.kubelet.mountinfo import is_mounted
from tests.csi import controller_pb2 as control

NAME = "directories.csi.example.com"
TOPOLOGY = f"topology.{NAME}/node"
PLUGIN_SERVICES = (1, 2)
"""CONTROLLER_SERVICE and VOLUME_ACCESSIBILITY_CONSTRAINTS"""
CONTROLLER_CAPABILITIES = (1, 2, 4, 5, 7, 9, 14)
"""Create, publish, capacity, snapshots, clones, expansion, modification."""
NODE_CAPABILITIES = (1, 2, 3)
"""Staging, statistics, expansion."""
GIBIBYTE = 2**30
CAPACITY = 100 * GIBIBYTE


class DirectoryDriver:
    """A CSI driver that keeps its volumes as directories in ``folder``.

    ``asked`` records the calls that change something, for tests.
    """

    def __init__(
        self, folder: Path, node: str, name: str = NAME, mount: Callable[[str, str, bool], None] | None = None
    ):
        self._folder = folder
        self._node = node
        self._name = name
        self._mount = mount or bind_mount
        self.asked: list[tuple[str, Any]] = []
        self.failing: set[str] = set()
        """Calls that are refused."""
        self.failure_status = Status.INTERNAL
        (folder / "volumes").mkdir(parents=True, exist_ok=True)
        (folder / "snapshots").mkdir(exist_ok=True)

    def __mapping__(self) -> Mapping[str, Handler]:
        calls = {
            "pluginregistration.Registration/GetInfo": (self._get_registration_info, api.Empty, api.PluginInfo),
            "pluginregistration.Registration/NotifyRegistrationStatus": (
                self._notify_registration_status,
                api.RegistrationStatus,
                api.Empty,
            ),
            "csi.v1.Identity/GetPluginInfo": (self._get_plugin_info, api.Empty, control.PluginName),
            "csi.v1.Identity/GetPluginCapabilities": (
                self._get_plugin_capabilities,
                api.Empty,
                control.PluginCapabilities,
            ),
            "csi.v1.Identity/Probe": (self._report_ready, api.Empty, control.Ready),
            "csi.v1.Controller/ControllerGetCapabilities": (
                self._get_controller_capabilities,
                api.Empty,
                api.Capabilities,
            ),
            "csi.v1.Controller/CreateVolume": (self._create_volume, control.CreateVolume, control.CreatedVolume),
            "csi.v1.Controller/DeleteVolume": (self._delete_volume, control.VolumeId, api.Empty),
            "csi.v1.Controller/ControllerPublishVolume": (
                self._attach_volume,
                control.ControllerPublish,
                control.Published,
            ),
            "csi.v1.Controller/ControllerUnpublishVolume": (self._detach_volume, control.ControllerPublish, api.Empty),
            "csi.v1.Controller/ValidateVolumeCapabilities": (
                self._validate_volume_capabilities,
                control.Validate,
                control.Validated,
            ),
            "csi.v1.Controller/GetCapacity": (self._get_capacity, control.GetCapacity, control.Capacity),
            "csi.v1.Controller/ControllerExpandVolume": (
                self._expand_volume,
                control.ControllerExpand,
                control.ControllerExpanded,
            ),
            "csi.v1.Controller/ControllerModifyVolume": (self._modify_volume, control.ControllerModify, api.Empty),
            "csi.v1.Controller/CreateSnapshot": (
                self._create_snapshot,
                control.CreateSnapshot,
                control.CreatedSnapshot,
            ),
            "csi.v1.Controller/DeleteSnapshot": (self._delete_snapshot, control.SnapshotId, api.Empty),
            "csi.v1.Controller/ListSnapshots": (self._list_snapshots, control.ListSnapshots, control.Snapshots),
            "csi.v1.Node/NodeGetCapabilities": (self._get_node_capabilities, api.Empty, api.Capabilities),
            "csi.v1.Node/NodeGetInfo": (self._get_node_info, api.Empty, api.NodeInfo),
            "csi.v1.Node/NodeStageVolume": (self._stage_volume, api.StageRequest, api.Empty),
            "csi.v1.Node/NodeUnstageVolume": (self._unstage_volume, api.UnstageRequest, api.Empty),
            "csi.v1.Node/NodePublishVolume": (self._publish_volume, api.PublishRequest, api.Empty),
            "csi.v1.Node/NodeUnpublishVolume": (self._unpublish_volume, api.UnpublishRequest, api.Empty),
            "csi.v1.Node/NodeExpandVolume": (self._expand_node_volume, api.ExpandRequest, api.ExpandResponse),
            "csi.v1.Node/NodeGetVolumeStats": (self._get_volume_stats, api.StatsRequest, api.Stats),
        }
        return {f"/{path}": self._build_handler(path.rpartition("/")[2], *call) for path, call in calls.items()}

    def _build_handler(self, method: str, respond: Callable[[Any], Any], request_type: Any, reply_type: Any) -> Handler:
        async def serve(stream: Any) -> None:
            request = await stream.recv_message()
            if method in self.failing:
                raise GRPCError(self.failure_status, f"{method} fails")
            if request_type is not api.Empty:
                self.asked.append((method, request))
            await stream.send_message(respond(request))

        return Handler(serve, Cardinality.UNARY_UNARY, request_type, reply_type)

    # Identity and registration

    def _get_registration_info(self, _: Any) -> Any:
        return api.PluginInfo(type="CSIPlugin", name=self._name, supported_versions=["1.0.0"])

    def _notify_registration_status(self, status: Any) -> Any:
        if not status.plugin_registered:
            print("not registered:", status.error, flush=True)
        return api.Empty()

    def _get_plugin_info(self, _: Any) -> Any:
        return control.PluginName(name=self._name, vendor_version="1")

    def _get_plugin_capabilities(self, _: Any) -> Any:
        services = [
            control.PluginCapability(service=control.Service(type=service_type)) for service_type in PLUGIN_SERVICES
        ]
        online = control.PluginCapability(volume_expansion=control.Service(type=1))
        return control.PluginCapabilities(capabilities=[*services, online])

    def _report_ready(self, _: Any) -> Any:
        return control.Ready(ready=BoolValue(value=True))

    # Controller

    def _get_controller_capabilities(self, _: Any) -> Any:
        return _build_capabilities(CONTROLLER_CAPABILITIES)

    def _create_volume(self, request: Any) -> Any:
        name = hashlib.sha256(request.name.encode()).hexdigest()[:16]
        folder = self._folder / "volumes" / name
        size = request.capacity_range.required_bytes or GIBIBYTE
        if size > CAPACITY:
            raise GRPCError(Status.OUT_OF_RANGE, f"expected at most {CAPACITY} bytes, found {size}")
        if not folder.exists():
            source = self._find_content_source(request.volume_content_source)
            draft = folder.with_suffix(".draft")
            shutil.rmtree(draft, ignore_errors=True)
            shutil.copytree(source, draft) if source is not None else draft.mkdir()
            draft.chmod(0o777)
            draft.rename(folder)
            self._write_volume_metadata(name, {"size": size, **dict(request.mutable_parameters)})
        volume = control.Volume(capacity_bytes=self._read_volume_metadata(name)["size"], volume_id=name)
        if request.HasField("volume_content_source"):
            volume.content_source.CopyFrom(request.volume_content_source)
        volume.accessible_topology.add(segments={TOPOLOGY: self._node})
        return control.CreatedVolume(volume=volume)

    def _find_content_source(self, source: Any) -> Path | None:
        if source.HasField("snapshot"):
            path = self._folder / "snapshots" / source.snapshot.snapshot_id / "files"
        elif source.HasField("volume"):
            path = self._folder / "volumes" / source.volume.volume_id
        else:
            return None
        if not path.exists():
            raise GRPCError(Status.NOT_FOUND, f"{path.name} does not exist")
        return path

    def _delete_volume(self, request: Any) -> Any:
        shutil.rmtree(self._folder / "volumes" / request.volume_id, ignore_errors=True)
        (self._folder / f"{request.volume_id}.json").unlink(missing_ok=True)
        return api.Empty()

    def _attach_volume(self, request: Any) -> Any:
        self._get_volume_folder(request.volume_id)
        return control.Published(publish_context={"attached-to": request.node_id})

    def _detach_volume(self, request: Any) -> Any:
        return api.Empty()

    def _validate_volume_capabilities(self, request: Any) -> Any:
        self._get_volume_folder(request.volume_id)
        confirmed = control.Validated.Confirmed(volume_capabilities=request.volume_capabilities)
        return control.Validated(confirmed=confirmed)

    def _get_capacity(self, request: Any) -> Any:
        is_local = request.accessible_topology.segments.get(TOPOLOGY, self._node) == self._node
        return control.Capacity(available_capacity=CAPACITY if is_local else 0)

    def _expand_volume(self, request: Any) -> Any:
        size = request.capacity_range.required_bytes
        self._write_volume_metadata(request.volume_id, {**self._read_volume_metadata(request.volume_id), "size": size})
        return control.ControllerExpanded(capacity_bytes=size, node_expansion_required=True)

    def _modify_volume(self, request: Any) -> Any:
        self._write_volume_metadata(
            request.volume_id, {**self._read_volume_metadata(request.volume_id), **dict(request.mutable_parameters)}
        )
        return api.Empty()

    def _create_snapshot(self, request: Any) -> Any:
        name = hashlib.sha256(request.name.encode()).hexdigest()[:16]
        folder = self._folder / "snapshots" / name
        if not folder.exists():
            draft = folder.with_suffix(".draft")
            shutil.rmtree(draft, ignore_errors=True)
            shutil.copytree(self._get_volume_folder(request.source_volume_id), draft / "files")
            metadata = {
                "source": request.source_volume_id,
                "size": self._read_volume_metadata(request.source_volume_id)["size"],
            }
            (draft / "about.json").write_text(json.dumps({**metadata, "time": int(time.time())}))
            draft.rename(folder)
        return control.CreatedSnapshot(snapshot=self._read_snapshot(folder))

    def _read_snapshot(self, folder: Path) -> Any:
        metadata = json.loads((folder / "about.json").read_text())
        return control.Snapshot(
            size_bytes=metadata["size"],
            snapshot_id=folder.name,
            source_volume_id=metadata["source"],
            creation_time=Timestamp(seconds=metadata["time"]),
            ready_to_use=True,
        )

    def _delete_snapshot(self, request: Any) -> Any:
        shutil.rmtree(self._folder / "snapshots" / request.snapshot_id, ignore_errors=True)
        return api.Empty()

    def _list_snapshots(self, request: Any) -> Any:
        snapshots = [self._read_snapshot(folder) for folder in sorted((self._folder / "snapshots").iterdir())]
        chosen = [snapshot for snapshot in snapshots if request.snapshot_id in ("", snapshot.snapshot_id)]
        return control.Snapshots(entries=[control.Snapshots.Entry(snapshot=snapshot) for snapshot in chosen])

    def _get_volume_folder(self, volume: str) -> Path:
        folder = self._folder / "volumes" / volume
        if not folder.exists():
            raise GRPCError(Status.NOT_FOUND, f"volume {volume} does not exist")
        return folder

    def _read_volume_metadata(self, volume: str) -> Any:
        return json.loads((self._folder / f"{volume}.json").read_text())

    def _write_volume_metadata(self, volume: str, metadata: Any) -> None:
        (self._folder / f"{volume}.json").write_text(json.dumps(metadata))

    # Node

    def _get_node_capabilities(self, _: Any) -> Any:
        return _build_capabilities(NODE_CAPABILITIES)

    def _get_node_info(self, _: Any) -> Any:
        topology = api.Topology(segments={TOPOLOGY: self._node})
        return api.NodeInfo(node_id=self._node, max_volumes_per_node=10, accessible_topology=topology)

    def _stage_volume(self, request: Any) -> Any:
        self._mount(str(self._get_volume_folder(request.volume_id)), request.staging_target_path, False)
        return api.Empty()

    def _unstage_volume(self, request: Any) -> Any:
        unmount(request.staging_target_path)
        return api.Empty()

    def _publish_volume(self, request: Any) -> Any:
        source = request.staging_target_path
        if not source:  # an ephemeral volume
            folder = self._folder / "volumes" / request.volume_id
            folder.mkdir(exist_ok=True)
            (folder / "about.json").write_text(json.dumps(dict(request.volume_context)))
            source = str(folder)
        Path(request.target_path).mkdir(exist_ok=True)
        self._mount(source, request.target_path, request.readonly)
        return api.Empty()

    def _unpublish_volume(self, request: Any) -> Any:
        unmount(request.target_path)
        if request.volume_id.startswith("csi-"):
            self._delete_volume(request)
        return api.Empty()

    def _expand_node_volume(self, request: Any) -> Any:
        return api.ExpandResponse(capacity_bytes=request.capacity_range.required_bytes)

    def _get_volume_stats(self, request: Any) -> Any:
        size = self._read_volume_metadata(request.volume_id)["size"]
        space = api.Usage(available=size - 4096, total=size, used=4096, unit=1)
        return api.Stats(usage=[space, api.Usage(available=90, total=100, used=10, unit=2)])


def _build_capabilities(numbers: tuple[int, ...]) -> Any:
    return api.Capabilities(capabilities=[api.Capability(rpc=api.Rpc(type=number)) for number in numbers])


def bind_mount(source: str, target: str, read_only: bool) -> None:
    if is_mounted(Path(target)):
        return
    subprocess.run(["mount", "--bind", source, target], check=True)
    if read_only:
        subprocess.run(["mount", "-o", "remount,bind,ro", target], check=True)


def fake_mount(source: str, target: str, read_only: bool) -> None:
    """Stands for a mount where the user may not mount."""
    (Path(target) / "source").write_text(source)


def unmount(target: str) -> None:
    if is_mounted(Path(target)):
        subprocess.run(["umount", target], check=True)
    (Path(target) / "source").unlink(missing_ok=True)
    if os.path.isdir(target):
        os.rmdir(target)


async def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--folder", type=Path, required=True)
    parser.add_argument("--node", required=True)
    parser.add_argument("--socket", nargs="+", type=Path, required=True, help="one for the sidecars, one to register")
    options = parser.parse_args()
    driver, servers = DirectoryDriver(options.folder, options.node), []
    for path in options.socket:
        path.unlink(missing_ok=True)
        servers.append(Server([driver]))
        await servers[-1].start(path=str(path))
    ended = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, ended.set)
    await ended.wait()
    for path in options.socket:
        path.unlink(missing_ok=True)


if __name__ == "__main__":
    asyncio.run(main())
