"""What containerd offers besides CRI: events and leaked tasks, and images without a registry."""

import asyncio
import json
import platform
import re
from collections.abc import AsyncIterator, Mapping
from typing import Any
from uuid import uuid4

from orchestrator.apimachinery.architectures import name_architecture
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.client import CallFailure, CriClient
from orchestrator.kubelet.runtime.cri.images import find_image
from orchestrator.kubelet.runtime.cri.oci import Blob, OciImage, single_layer_image
from orchestrator.kubelet.runtime.docker.mirrors import add_default_tag, qualify_image_name
from orchestrator.kubelet.runtime.docker.pause import build_pause_archive
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.pod_cgroup import SHARED_PARENTS
from orchestrator.kubelet.support import parse_engine_version

SERVICES_PREFIX = "/containerd.services"
NAMESPACE = "k8s.io"
"""containerd's namespace for everything that CRI serves."""
NAMESPACE_METADATA = {"containerd-namespace": NAMESPACE}
EXIT_TOPIC = "/tasks/exit"
TASK_EVENT_FILTER = 'topic~="^/tasks/(start|exit)$",namespace==k8s.io'
LEAKED_TASK = re.compile(r"cannot delete running task (\w+)")
CHUNK_BYTES = 1024 * 1024
IMPORT_VISIBLE_SECONDS = 10.0
"""How long CRI may take to notice an image that was imported into containerd."""
POLL_SECONDS = 0.02
REASON = "ImportFailed"
SYSTEMD_PARENT = f"/{SHARED_PARENTS['systemd']}"
"""The parent of containers whose control groups systemd manages. Docker and CRI-O use the same slice by default."""


async def watch_task_events(client: CriClient) -> AsyncIterator[tuple[str, bool]]:
    """Yield the id of each container or sandbox whose program started or ended, and whether it ended."""
    path = f"{SERVICES_PREFIX}.events.v1.Events/Subscribe"
    async for envelope in client.stream(
        path, api.Subscribe(filters=[TASK_EVENT_FILTER]), api.Envelope, reason="EventsFailed"
    ):
        event = api.TaskEvent.FromString(envelope.event.value)
        ended = envelope.topic == EXIT_TOPIC
        # An exec process also causes an exit event, but its id differs from the container's.
        if not ended or event.id == event.container_id:
            yield event.container_id, ended


async def call_deleting_leaked_tasks(client: CriClient, method: str, request: Any, *, reason: str) -> None:
    """Call a method of CRI that has no reply, and delete each task that makes it fail. Raises ``CallFailure``.

    If a start is interrupted, containerd can keep a task that never runs, and CRI then cannot remove the container
    (containerd issue 11037). containerd refuses to delete a task that does run.

    It is no error if the object of the call is gone: containerd completes a removal whose caller has been killed.
    """
    deleted_tasks: set[str] = set()
    while True:
        try:
            await client.call(method, request, api.Empty, reason=reason)
        except CallFailure as failure:
            if failure.is_missing:
                return
            leaked = LEAKED_TASK.search(failure.message)
            if leaked is None or leaked[1] in deleted_tasks:
                raise
            deleted_tasks.add(leaked[1])
            path, task = f"{SERVICES_PREFIX}.tasks.v1.Tasks/Delete", api.ContainerId(container_id=leaked[1])
            try:
                await client.call_path(path, task, api.Empty, reason=reason, metadata=NAMESPACE_METADATA)
            except CallFailure as deletion_failure:
                if not deletion_failure.is_missing:
                    raise
        else:
            return


def read_sandbox_image(info: Mapping[str, str]) -> str:
    """The image of sandboxes in the verbose status of containerd; "" if it names none."""
    try:
        return str(json.loads(info.get("config", "{}")).get("sandboxImage") or "")
    except AttributeError, ValueError:
        return ""


def find_missing_sandbox_image(error: str) -> str:
    """The image that a sandbox failed to pull, by the text of the error; "" for other errors.

    containerd 2 does not name the image of sandboxes in its status, so this error is the only source of the name.
    """
    match = re.search(r'failed to (?:get sandbox|pull) image "([^"]+)"', error)
    return match[1] if match else ""


def read_image_folder(info: Mapping[str, str]) -> str:
    """Where images are kept, by the verbose status of containerd; else the usual place of CRI-O."""
    try:
        return str(json.loads(info["config"])["containerdRootDir"])
    except KeyError, TypeError, ValueError:
        return "/var/lib/containers/storage"


def manages_cgroups(info: Mapping[str, str]) -> bool:
    """Whether containerd manages control groups itself, and not through systemd, by its verbose status."""
    try:
        runtimes = json.loads(info["config"])["containerd"]["runtimes"]
        return not any((runtime.get("options") or {}).get("SystemdCgroup") for runtime in runtimes.values())
    except AttributeError, KeyError, TypeError, ValueError:
        return False


def supports_cdi(version: str, info: Mapping[str, str]) -> bool:
    """Whether containerd takes CDI devices, by its verbose status. Otherwise it ignores them silently."""
    try:
        is_disabled = json.loads(info["config"])["enableCDI"] is False
    except KeyError, TypeError, ValueError:
        is_disabled = False
    return parse_engine_version(version) >= (1, 7, 2) and not is_disabled


def choose_cgroup_parent(info: Mapping[str, str], handler: str) -> str:
    """The parent control group for a pod that has no group of its own, by the verbose status of containerd.

    containerd passes a path in systemd's format to runc only if the parent is a slice, and with ``SystemdCgroup`` runc
    accepts no other format. In all other cases, "" selects the runtime's default.
    """
    try:
        config = json.loads(info["config"])["containerd"]
        options = config["runtimes"][handler or config["defaultRuntimeName"]]["options"]
        return SYSTEMD_PARENT if options["SystemdCgroup"] else ""
    except KeyError, TypeError, ValueError:
        return ""


async def ensure_sandbox_image(client: CriClient, name: str) -> bool:
    """Give containerd Podium's own image for sandboxes under this name if it has none. Returns whether it did.

    With it, containerd need not pull an image to create sandboxes. A name with a digest stands for other content,
    so containerd has to pull that image. Raises ``RuntimeFailure``.
    """
    name = add_default_tag(qualify_image_name(name))
    if "@" in name or (await find_image(client, name)).id:
        return False
    architecture = name_architecture(platform.machine())
    await import_image(
        client, name, single_layer_image(build_pause_archive(architecture), architecture, {"Entrypoint": ["/pause"]})
    )
    return True


async def import_image(client: CriClient, name: str, image: OciImage) -> None:
    """Store an image and wait until CRI knows it. ``name`` is complete, with registry and tag."""
    lease = f"podium-{uuid4().hex}"
    # Without a lease, containerd may garbage collect the uploaded blobs before the image refers to them.
    metadata = {**NAMESPACE_METADATA, "containerd-lease": lease}
    labels = {"containerd.io/gc.expire": "2999-01-01T00:00:00Z"}
    await _call_service(client, "leases.v1.Leases/Create", api.Lease(id=lease, labels=labels), NAMESPACE_METADATA)
    try:
        children = {f"containerd.io/gc.ref.content.{index}": blob.digest for index, blob in enumerate(image.parts)}
        for part in image.parts:
            await _upload_blob(client, part, {}, metadata)
        await _upload_blob(client, image.manifest, children, metadata)
        media_type, digest, size, _ = image.manifest
        target = api.Descriptor(media_type=media_type, digest=digest, size=size)
        request = api.CreateImage(image=api.ContainerdImage(name=name, target=target))
        try:
            await _call_service(client, "images.v1.Images/Create", request, metadata)
        except CallFailure as failure:
            if not failure.already_exists:
                raise
            await _call_service(client, "images.v1.Images/Update", request, metadata)
    finally:
        await _call_service(client, "leases.v1.Leases/Delete", api.Lease(id=lease), NAMESPACE_METADATA)
    try:
        async with asyncio.timeout(IMPORT_VISIBLE_SECONDS):
            while (await find_image(client, name)).id != image.parts[0].digest:  # noqa: ASYNC110
                await asyncio.sleep(POLL_SECONDS)
    except TimeoutError:
        raise RuntimeFailure(REASON, f"containerd has image {name}, but does not offer it to pods") from None


async def remove_image_name(client: CriClient, name: str) -> None:
    """Remove one name of an image. The image stays under its other names."""
    await _call_service(client, "images.v1.Images/Delete", api.DeleteImage(name=name, sync=True), NAMESPACE_METADATA)


async def _call_service(client: CriClient, method: str, request: object, metadata: Mapping[str, str]) -> None:
    await client.call_path(f"{SERVICES_PREFIX}.{method}", request, api.Empty, reason=REASON, metadata=metadata)


async def _upload_blob(client: CriClient, blob: Blob, labels: dict[str, str], metadata: Mapping[str, str]) -> None:
    path, write, ref = f"{SERVICES_PREFIX}.content.v1.Content/Write", api.WriteContent, f"podium-{blob.digest}"

    async def write_requests() -> AsyncIterator[api.WriteContent]:
        with await asyncio.to_thread(blob.open) as file:
            offset = 0
            while data := await asyncio.to_thread(file.read, CHUNK_BYTES):
                yield write(
                    action=write.WRITE, ref=ref, total=blob.size, expected=blob.digest, offset=offset, data=data
                )
                offset += len(data)

    size, digest = blob.size, blob.digest
    commit = write(action=write.COMMIT, ref=ref, total=size, expected=digest, offset=size, labels=labels)
    try:
        await client.send_stream(path, write_requests(), commit, reason=REASON, metadata=metadata)
    except CallFailure as failure:
        if not failure.already_exists:
            raise
