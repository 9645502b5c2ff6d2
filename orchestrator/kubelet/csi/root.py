"""The directory of a node that its containers see as ``/var/lib/kubelet``.

CSI drivers are written for that path, and several nodes may share one machine. Mounts must pass between a driver's
container and the machine, so the directory of the node becomes a shared mount before the first such container starts.
"""

import subprocess
from pathlib import Path

from orchestrator.kubelet.mountinfo import is_shared, read_mounts
from orchestrator.kubelet.runtime.errors import RuntimeFailure

DEFAULT_ROOT = Path("/var/lib/kubelet")
PER_NODE_DIRECTORIES = ("plugins", "plugins_registry", "pods")
"""The subdirectories of ``/var/lib/kubelet`` that CSI drivers use, which each node has for itself.

Others, such as ``seccomp``, are shared by the whole machine.
"""
COMMAND_SECONDS = 10.0


class KubeletRoot:
    """The kubelet directory of one node.

    ``node`` is the directory of all files of the node. ``driver_path`` is the path that drivers know.
    """

    def __init__(self, node: Path, driver_path: Path = DEFAULT_ROOT) -> None:
        self.node = node.resolve()
        self.driver_path = driver_path
        self.real = self.node / "kubelet"
        self._shared = False

    def real_path(self, path: str | Path) -> Path | None:
        """Translate a path as CSI drivers see it to the path on this machine; None if it is not in the node's
        directory.
        """
        candidate = Path(path)
        if not candidate.is_relative_to(self.driver_path) or ".." in candidate.parts:
            return None
        parts = candidate.relative_to(self.driver_path).parts
        return self.real.joinpath(*parts) if not parts or parts[0] in PER_NODE_DIRECTORIES else None

    def prepare(self) -> None:
        """Create the directories. Blocking."""
        for name in PER_NODE_DIRECTORIES:
            (self.real / name).mkdir(parents=True, exist_ok=True)

    def enable_mount_propagation(self, path: Path) -> None:
        """Let mounts below the node's directory pass to containers and back, if ``path`` is in it. Other paths
        keep the machine's own mount propagation. Blocking. Raises ``RuntimeFailure``."""
        if self._shared or not path.resolve().is_relative_to(self.node):
            return
        if is_shared(self.node, read_mounts()):
            self._shared = True
            return
        node = str(self.node)
        for command in (["mount", "--rbind", node, node], ["mount", "--make-rshared", node]):
            result = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_SECONDS)
            if result.returncode:
                text = f"mount propagation needs a shared mount, which only root can make: {result.stderr.strip()}"
                raise RuntimeFailure("FailedMount", text)
        self._shared = True
