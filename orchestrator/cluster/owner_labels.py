"""The labels and directories by which the containers of a cluster are found again. Pure."""

import hashlib
from pathlib import Path

CLUSTERS_DIRECTORY = "clusters"
"""The subdirectory of the default data directory that has the data directories of the named clusters."""
CONTAINERS_DIRECTORY = "containers"
"""The directory of a node that runs containers on Docker."""
CRI_DIRECTORY = "cri"
"""The directory of a node that runs containers with containerd or CRI-O."""
SWITCH_DIRECTORY = "switch"
"""The directory of the switch, which connects the process pods of a daemon without root."""
NETWORK_DIRECTORY = "network"
"""The directory of a cluster whose Services have their addresses in the network container."""
HOST_PATHS_DIRECTORY = "host-paths"
"""The folder in a data directory with the hostPath volumes that this user may not create at their own paths."""
PODMAN_MARKER = "uses-podman"
"""An empty file in the data directory of a cluster whose daemon runs Podman's API service itself."""
KIND_NAME_FILE = "kind-name"
"""The file with the name that ``podium kind`` has given to a cluster. Only the clusters of that command have it."""


def compute_owner_hash(data_dir: Path | None) -> str:
    """A hash of the data directory. The container labels of all its nodes begin with it."""
    return hashlib.sha256(str(data_dir).encode()).hexdigest()[:12]
