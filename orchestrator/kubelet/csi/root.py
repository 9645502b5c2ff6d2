"""The directory of a node that its containers see as ``/var/lib/kubelet``.

CSI drivers are written for that path, and several nodes may share one machine. Mounts must pass between a driver's
container and the machine, so the directory of the node becomes a shared mount before the first such container starts.
"""

from __future__ import annotations

import subprocess
from pathlib import Path

from orchestrator.kubelet.mountinfo import is_shared, read_mounts
from orchestrator.kubelet.runtime.errors import RuntimeFailure

USUAL_ROOT = Path("/var/lib/kubelet")
SHARED = ("plugins", "plugins_registry", "pods")
"""The subdirectories of ``/var/lib/kubelet`` that CSI drivers use, which each node has for itself.

Others, such as ``seccomp``, are shared by the whole machine.
"""
COMMAND_SECONDS = 10.0


class KubeletRoot:
    """``node`` is the directory of all files of a node. ``seen`` is the path that drivers know."""

    def __init__(self, node: Path, seen: Path = USUAL_ROOT) -> None:
        self.node = node.resolve()
        self.seen = seen
        self.real = self.node / "kubelet"
        self._shared = False

    def real_path(self, path: str | Path) -> Path | None:
        """Translate a path as CSI drivers see it to the path on this machine; None if it is not in the node's
        directory.
        """
        below = Path(path)
        if not below.is_relative_to(self.seen) or ".." in below.parts:
            return None
        parts = below.relative_to(self.seen).parts
        return self.real.joinpath(*parts) if not parts or parts[0] in SHARED else None

    def prepare(self) -> None:
        """Create the directories. Blocking."""
        for name in SHARED:
            (self.real / name).mkdir(parents=True, exist_ok=True)

    def share(self, path: Path) -> None:
        """Let mounts below the node's directory pass to containers and back, if ``path`` is in it. Other paths
        keep the machine's own mount propagation. Blocking. Raises ``RuntimeFailure``."""
        if self._shared or not path.resolve().is_relative_to(self.node):
            return
        if is_shared(self.node, read_mounts()):
            self._shared = True
            return
        node = str(self.node)
        for command in (["mount", "--rbind", node, node], ["mount", "--make-rshared", node]):
            done = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_SECONDS)
            if done.returncode:
                text = f"mount propagation needs a shared mount, which only root can make: {done.stderr.strip()}"
                raise RuntimeFailure("FailedMount", text)
        self._shared = True
