"""The names of the clusters of this user, and their data directories.

The cluster ``default`` is in the default data directory, and every other cluster in its subdirectory ``clusters/NAME``.
The directories are the only registry, so a crash cannot leave a name without a cluster.
"""

import hashlib
import re
from pathlib import Path

from orchestrator.cluster.host.directories import default_data_dir
from orchestrator.cluster.owner_labels import CLUSTERS_DIRECTORY, KIND_NAME_FILE

DEFAULT_NAME = "default"
DEFAULT_CONTEXT = "podium"
MAX_NAME_LENGTH = 32
"""The limit keeps the paths of the Unix sockets in a data directory short."""


def is_valid_name(name: str) -> bool:
    is_label = re.fullmatch(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?", name) is not None
    # A directory member-N is taken for one member of a control plane.
    return is_label and len(name) <= MAX_NAME_LENGTH and not re.fullmatch(r"member-\d+", name)


def get_data_dir(name: str) -> Path:
    root = default_data_dir().expanduser().absolute()
    return root if name == DEFAULT_NAME else root / CLUSTERS_DIRECTORY / name


def get_cluster_name(data_dir: Path) -> str:
    """The name of the cluster in ``data_dir``; "" for the default cluster and for any other directory."""
    path = data_dir.expanduser().absolute()
    is_named = path.name != DEFAULT_NAME and is_valid_name(path.name) and path == get_data_dir(path.name)
    return path.name if is_named else ""


def format_context_name(name: str) -> str:
    """The name of the kubeconfig context of the cluster ``name``, which is "" for a cluster without a name."""
    return f"{DEFAULT_CONTEXT}-{name}" if name else DEFAULT_CONTEXT


def get_kind_data_dir(kind_name: str) -> Path:
    """The data directory for a cluster of ``podium kind``. A name that Podium does not allow is shortened."""
    name = format_kind_context(kind_name)
    if not is_valid_name(name):
        prefix = re.sub("[^a-z0-9]", "-", name)[: MAX_NAME_LENGTH - 9]
        name = f"{prefix}-{hashlib.sha256(name.encode(errors='replace')).hexdigest()[:8]}"
    return get_data_dir(name)


def read_kind_name(data_dir: Path) -> str:
    """The name that ``podium kind`` has given to the cluster in ``data_dir``; "" for any other cluster."""
    try:
        name = (data_dir / KIND_NAME_FILE).read_text(errors="replace").strip()
    except OSError:
        return ""
    return name if get_kind_data_dir(name).name == data_dir.name else ""


def format_kind_context(kind_name: str) -> str:
    return f"kind-{kind_name}"


def list_clusters() -> dict[str, Path]:
    """The data directory of each cluster by its name, with the default cluster first."""
    root = get_data_dir(DEFAULT_NAME)
    names = sorted(filter(None, map(get_cluster_name, root.glob(f"{CLUSTERS_DIRECTORY}/*"))))
    return {name: get_data_dir(name) for name in (DEFAULT_NAME, *names) if holds_cluster(get_data_dir(name))}


def holds_cluster(data_dir: Path) -> bool:
    """Whether ``data_dir`` has the data of a cluster, or a daemon that is about to create the data."""
    from orchestrator.daemon import datadir  # Most commands only need the names.

    has_data = datadir.inspect_data_dir(data_dir).kind is not datadir.DataDirKind.EMPTY
    return has_data or datadir.read_process_id(data_dir) is not None


def list_other_data_dirs(data_dir: Path) -> list[Path]:
    """The data directories of this user's clusters and of their members, except ``data_dir``."""
    from orchestrator.daemon import datadir

    contents = map(datadir.inspect_data_dir, list_clusters().values())
    return [folder for cluster in contents for folder in {cluster.path, *cluster.daemon_dirs} if folder != data_dir]
