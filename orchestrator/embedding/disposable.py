"""A data directory whose cluster is stopped and deleted when this process ends, however it ends.

A cluster with real containers outlives the process that has started it. A small watcher process therefore waits until
its standard input closes, which also happens after SIGKILL, and then runs ``podium down`` and ``podium reset``.
"""

import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from orchestrator.cluster.owner_labels import CLUSTERS_DIRECTORY, compute_owner_hash
from orchestrator.kubelet.mountinfo import mount_points_below, read_mounts

PYTHON = (sys.executable, "-P", "-m")


@contextmanager
def create_disposable_data_dir() -> Iterator[Path]:
    """Yield a new data directory. The end of the context waits until its cluster is gone."""
    data_dir = Path(tempfile.mkdtemp(prefix="podium-test-")).resolve()
    # In a session of its own, the watcher does not get the signals that a terminal or CI sends to the process group.
    command = [*PYTHON, __name__, str(data_dir)]
    watcher = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, start_new_session=True)
    try:
        yield data_dir
    finally:
        with suppress(KeyboardInterrupt):  # The watcher finishes by itself.
            watcher.communicate(b"\n")  # A forked child of this process may keep the pipe open.


async def delete_stopped_cluster(data_dir: Path) -> None:
    """Delete a cleanly stopped cluster, which saves the seconds that the watcher's commands take.

    The watcher still deals with a directory that remains.
    """
    from orchestrator.cluster.cleanup import delete_trees, find_docker_engine
    from orchestrator.kubelet.runtime.errors import RuntimeFailure
    from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY

    if _has_pods_or_mounts(data_dir):
        return
    with suppress(RuntimeFailure):
        if (engine := find_docker_engine(data_dir)) is not None:
            from orchestrator.kubelet.runtime.docker.cleanup import remove_containers

            await remove_containers(engine, compute_owner_hash(data_dir), data_dir)
        # Only these folders can have files of other users. The rest identifies the cluster for the watcher.
        await delete_trees([data_dir / CLAIMS_DIRECTORY, data_dir / "nodes"], engine)
        shutil.rmtree(data_dir, ignore_errors=True)


def _has_pods_or_mounts(data_dir: Path) -> bool:
    return any(data_dir.glob("nodes/*/pods/*")) or bool(mount_points_below(data_dir, read_mounts()))


def delete_cluster(data_dir: Path) -> None:
    """Stop the cluster and the named clusters in its directory, and delete their containers and files.

    After a failure, the directory is kept for a new try.
    """
    named = [folder for folder in data_dir.glob(f"{CLUSTERS_DIRECTORY}/*") if not folder.is_symlink()]
    failures = [folder for folder in (*named, data_dir) if not _stop_and_reset(folder)]
    if not failures:
        shutil.rmtree(data_dir, ignore_errors=True)


def _stop_and_reset(data_dir: Path) -> bool:
    podium, selection = [*PYTHON, "orchestrator.cli.main"], f"--data-dir={data_dir}"
    subprocess.call([*podium, "down", "--grace-period=0", selection])
    return subprocess.call([*podium, "reset", "--yes", selection]) == 0


if __name__ == "__main__":
    sys.stdin.buffer.read(1)
    if Path(sys.argv[1]).exists():
        delete_cluster(Path(sys.argv[1]))
