"""Chooses the IDs of the machine that the users and groups of a pod with ``hostUsers: false`` get. Blocking."""

import zlib
from pathlib import Path

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.files import SANDBOX_FILE, load_sandbox
from orchestrator.kubelet.runtime.errors import RuntimeFailure

IDS_PER_POD = 65536
FIRST_IDS = range(0x4000_0000, 0x7000_0000, IDS_PER_POD)
"""Above the subordinate IDs that useradd gives to the machine's users, and within systemd's range for containers."""


def allocate_user_namespace(root: Path, pod_uid: str) -> api.UserNamespace:
    """The pod's earlier range, or a range that no sandbox configuration below ``root`` has.

    The search begins at a hash of the UID, so that the nodes of one machine rarely choose the same range.
    """
    taken = {
        file.parent.name: mapping.host_id
        for file in root.glob(f"*/{SANDBOX_FILE}")
        if (sandbox := load_sandbox(file.parent)) is not None
        for mapping in sandbox.linux.security_context.namespace_options.userns_options.uids
    }
    start = zlib.crc32(pod_uid.encode()) % len(FIRST_IDS)
    free = (first for first in (*FIRST_IDS[start:], *FIRST_IDS[:start]) if first not in taken.values())
    first_id = taken.get(pod_uid) or next(free, None)
    if first_id is None:
        raise RuntimeFailure("SandboxFailed", "could not find an empty slot to allocate a user namespace")
    mappings = [api.IdMapping(host_id=first_id, container_id=0, length=IDS_PER_POD)]
    return api.UserNamespace(mode=api.POD, uids=mappings, gids=mappings)
