"""A CSI driver whose volumes are directories of the machine: identity, controller, node and registration.

``python -m tests.csi.driver`` runs it as a program. Its state is in files, so that it survives a restart.
"""

from __future__ import annotations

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
SERVICES = (1, 2)
"""CONTROLLER_SERVICE and VOLUME_ACCESSIBILITY_CONSTRAINTS"""
CONTROLLER = (1, 2, 4, 5, 7, 9, 14)
"""Create, publish, capacity, snapshots, clones, expansion, modification."""
NODE = (1, 2, 3)
"""Staging, statistics, expansion."""
GIBIBYTE = 2**30
CAPACITY = 100 * GIBIBYTE


class Driver:
    """``folder`` has the volumes. ``asked`` has the calls that change something, for tests."""

    def __init__(
        self, folder: Path, node: str, name: str = NAME, mount: Callable[[str, str, bool], None] | None = None
    ):
        self._folder = folder
        self._node = node
        self._name = name
        self._mount = mount or bind
        self.asked: list[tuple[str, Any]] = []
        self.failing: set[str] = set()
        """Calls that are refused."""
        (folder / "volumes").mkdir(parents=True, exist_ok=True)
        (folder / "snapshots").mkdir(exist_ok=True)

    def __mapping__(self) -> Mapping[str, Handler]:
        calls = {
            "pluginregistration.Registration/GetInfo": (self._info, api.Empty, api.PluginInfo),
            "pluginregistration.Registration/NotifyRegistrationStatus": (self._done, api.RegistrationStatus, api.Empty),
            "csi.v1.Identity/GetPluginInfo": (self._plugin, api.Empty, control.PluginName),
            "csi.v1.Identity/GetPluginCapabilities": (self._services, api.Empty, control.PluginCapabilities),
            "csi.v1.Identity/Probe": (self._probe, api.Empty, control.Ready),
            "csi.v1.Controller/ControllerGetCapabilities": (self._controls, api.Empty, api.Capabilities),
            "csi.v1.Controller/CreateVolume": (self._create, control.CreateVolume, control.CreatedVolume),
            "csi.v1.Controller/DeleteVolume": (self._delete, control.VolumeId, api.Empty),
            "csi.v1.Controller/ControllerPublishVolume": (self._attach, control.ControllerPublish, control.Published),
            "csi.v1.Controller/ControllerUnpublishVolume": (self._detach, control.ControllerPublish, api.Empty),
            "csi.v1.Controller/ValidateVolumeCapabilities": (self._validate, control.Validate, control.Validated),
            "csi.v1.Controller/GetCapacity": (self._capacity, control.GetCapacity, control.Capacity),
            "csi.v1.Controller/ControllerExpandVolume": (
                self._expand,
                control.ControllerExpand,
                control.ControllerExpanded,
            ),
            "csi.v1.Controller/ControllerModifyVolume": (self._modify, control.ControllerModify, api.Empty),
            "csi.v1.Controller/CreateSnapshot": (self._snapshot, control.CreateSnapshot, control.CreatedSnapshot),
            "csi.v1.Controller/DeleteSnapshot": (self._forget, control.SnapshotId, api.Empty),
            "csi.v1.Controller/ListSnapshots": (self._snapshots, control.ListSnapshots, control.Snapshots),
            "csi.v1.Node/NodeGetCapabilities": (self._abilities, api.Empty, api.Capabilities),
            "csi.v1.Node/NodeGetInfo": (self._about, api.Empty, api.NodeInfo),
            "csi.v1.Node/NodeStageVolume": (self._stage, api.StageRequest, api.Empty),
            "csi.v1.Node/NodeUnstageVolume": (self._unstage, api.UnstageRequest, api.Empty),
            "csi.v1.Node/NodePublishVolume": (self._publish, api.PublishRequest, api.Empty),
            "csi.v1.Node/NodeUnpublishVolume": (self._unpublish, api.UnpublishRequest, api.Empty),
            "csi.v1.Node/NodeExpandVolume": (self._grow, api.ExpandRequest, api.ExpandResponse),
            "csi.v1.Node/NodeGetVolumeStats": (self._measure, api.StatsRequest, api.Stats),
        }
        return {f"/{path}": self._handler(path.rpartition("/")[2], *call) for path, call in calls.items()}

    def _handler(self, method: str, answer: Callable[[Any], Any], request: Any, reply: Any) -> Handler:
        async def serve(stream: Any) -> None:
            asked = await stream.recv_message()
            if method in self.failing:
                raise GRPCError(Status.INTERNAL, f"{method} fails")
            if request is not api.Empty:
                self.asked.append((method, asked))
            await stream.send_message(answer(asked))

        return Handler(serve, Cardinality.UNARY_UNARY, request, reply)

    # Identity and registration

    def _info(self, _: Any) -> Any:
        return api.PluginInfo(type="CSIPlugin", name=self._name, supported_versions=["1.0.0"])

    def _done(self, status: Any) -> Any:
        if not status.plugin_registered:
            print("not registered:", status.error, flush=True)
        return api.Empty()

    def _plugin(self, _: Any) -> Any:
        return control.PluginName(name=self._name, vendor_version="1")

    def _services(self, _: Any) -> Any:
        found = [control.PluginCapability(service=control.Service(type=one)) for one in SERVICES]
        online = control.PluginCapability(volume_expansion=control.Service(type=1))
        return control.PluginCapabilities(capabilities=[*found, online])

    def _probe(self, _: Any) -> Any:
        return control.Ready(ready=BoolValue(value=True))

    # Controller

    def _controls(self, _: Any) -> Any:
        return _capabilities(CONTROLLER)

    def _create(self, asked: Any) -> Any:
        name = hashlib.sha256(asked.name.encode()).hexdigest()[:16]
        folder = self._folder / "volumes" / name
        size = asked.capacity_range.required_bytes or GIBIBYTE
        if size > CAPACITY:
            raise GRPCError(Status.OUT_OF_RANGE, f"expected at most {CAPACITY} bytes, found {size}")
        if not folder.exists():
            source = self._source(asked.volume_content_source)
            draft = folder.with_suffix(".draft")
            shutil.rmtree(draft, ignore_errors=True)
            shutil.copytree(source, draft) if source is not None else draft.mkdir()
            draft.chmod(0o777)
            draft.rename(folder)
            self._write(name, {"size": size, **dict(asked.mutable_parameters)})
        volume = control.Volume(capacity_bytes=self._read(name)["size"], volume_id=name)
        if asked.HasField("volume_content_source"):
            volume.content_source.CopyFrom(asked.volume_content_source)
        volume.accessible_topology.add(segments={TOPOLOGY: self._node})
        return control.CreatedVolume(volume=volume)

    def _source(self, source: Any) -> Path | None:
        if source.HasField("snapshot"):
            found = self._folder / "snapshots" / source.snapshot.snapshot_id / "files"
        elif source.HasField("volume"):
            found = self._folder / "volumes" / source.volume.volume_id
        else:
            return None
        if not found.exists():
            raise GRPCError(Status.NOT_FOUND, f"{found.name} does not exist")
        return found

    def _delete(self, asked: Any) -> Any:
        shutil.rmtree(self._folder / "volumes" / asked.volume_id, ignore_errors=True)
        (self._folder / f"{asked.volume_id}.json").unlink(missing_ok=True)
        return api.Empty()

    def _attach(self, asked: Any) -> Any:
        self._existing(asked.volume_id)
        return control.Published(publish_context={"attached-to": asked.node_id})

    def _detach(self, asked: Any) -> Any:
        return api.Empty()

    def _validate(self, asked: Any) -> Any:
        self._existing(asked.volume_id)
        confirmed = control.Validated.Confirmed(volume_capabilities=asked.volume_capabilities)
        return control.Validated(confirmed=confirmed)

    def _capacity(self, asked: Any) -> Any:
        here = asked.accessible_topology.segments.get(TOPOLOGY, self._node) == self._node
        return control.Capacity(available_capacity=CAPACITY if here else 0)

    def _expand(self, asked: Any) -> Any:
        size = asked.capacity_range.required_bytes
        self._write(asked.volume_id, {**self._read(asked.volume_id), "size": size})
        return control.ControllerExpanded(capacity_bytes=size, node_expansion_required=True)

    def _modify(self, asked: Any) -> Any:
        self._write(asked.volume_id, {**self._read(asked.volume_id), **dict(asked.mutable_parameters)})
        return api.Empty()

    def _snapshot(self, asked: Any) -> Any:
        name = hashlib.sha256(asked.name.encode()).hexdigest()[:16]
        folder = self._folder / "snapshots" / name
        if not folder.exists():
            draft = folder.with_suffix(".draft")
            shutil.rmtree(draft, ignore_errors=True)
            shutil.copytree(self._existing(asked.source_volume_id), draft / "files")
            about = {"source": asked.source_volume_id, "size": self._read(asked.source_volume_id)["size"]}
            (draft / "about.json").write_text(json.dumps({**about, "time": int(time.time())}))
            draft.rename(folder)
        return control.CreatedSnapshot(snapshot=self._described(folder))

    def _described(self, folder: Path) -> Any:
        about = json.loads((folder / "about.json").read_text())
        return control.Snapshot(
            size_bytes=about["size"],
            snapshot_id=folder.name,
            source_volume_id=about["source"],
            creation_time=Timestamp(seconds=about["time"]),
            ready_to_use=True,
        )

    def _forget(self, asked: Any) -> Any:
        shutil.rmtree(self._folder / "snapshots" / asked.snapshot_id, ignore_errors=True)
        return api.Empty()

    def _snapshots(self, asked: Any) -> Any:
        found = [self._described(one) for one in sorted((self._folder / "snapshots").iterdir())]
        chosen = [one for one in found if asked.snapshot_id in ("", one.snapshot_id)]
        return control.Snapshots(entries=[control.Snapshots.Entry(snapshot=one) for one in chosen])

    def _existing(self, volume: str) -> Path:
        folder = self._folder / "volumes" / volume
        if not folder.exists():
            raise GRPCError(Status.NOT_FOUND, f"volume {volume} does not exist")
        return folder

    def _read(self, volume: str) -> Any:
        return json.loads((self._folder / f"{volume}.json").read_text())

    def _write(self, volume: str, about: Any) -> None:
        (self._folder / f"{volume}.json").write_text(json.dumps(about))

    # Node

    def _abilities(self, _: Any) -> Any:
        return _capabilities(NODE)

    def _about(self, _: Any) -> Any:
        topology = api.Topology(segments={TOPOLOGY: self._node})
        return api.NodeInfo(node_id=self._node, max_volumes_per_node=10, accessible_topology=topology)

    def _stage(self, asked: Any) -> Any:
        self._mount(str(self._existing(asked.volume_id)), asked.staging_target_path, False)
        return api.Empty()

    def _unstage(self, asked: Any) -> Any:
        release(asked.staging_target_path)
        return api.Empty()

    def _publish(self, asked: Any) -> Any:
        source = asked.staging_target_path
        if not source:  # an ephemeral volume
            folder = self._folder / "volumes" / asked.volume_id
            folder.mkdir(exist_ok=True)
            (folder / "about.json").write_text(json.dumps(dict(asked.volume_context)))
            source = str(folder)
        Path(asked.target_path).mkdir(exist_ok=True)
        self._mount(source, asked.target_path, asked.readonly)
        return api.Empty()

    def _unpublish(self, asked: Any) -> Any:
        release(asked.target_path)
        if asked.volume_id.startswith("csi-"):
            self._delete(asked)
        return api.Empty()

    def _grow(self, asked: Any) -> Any:
        return api.ExpandResponse(capacity_bytes=asked.capacity_range.required_bytes)

    def _measure(self, asked: Any) -> Any:
        size = self._read(asked.volume_id)["size"]
        space = api.Usage(available=size - 4096, total=size, used=4096, unit=1)
        return api.Stats(usage=[space, api.Usage(available=90, total=100, used=10, unit=2)])


def _capabilities(numbers: tuple[int, ...]) -> Any:
    return api.Capabilities(capabilities=[api.Capability(rpc=api.Rpc(type=one)) for one in numbers])


def bind(source: str, target: str, read_only: bool) -> None:
    if is_mounted(Path(target)):
        return
    subprocess.run(["mount", "--bind", source, target], check=True)
    if read_only:
        subprocess.run(["mount", "-o", "remount,bind,ro", target], check=True)


def link(source: str, target: str, read_only: bool) -> None:
    """Stands for a mount where the user may not mount."""
    (Path(target) / "source").write_text(source)


def release(target: str) -> None:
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
    driver, servers = Driver(options.folder, options.node), []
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
