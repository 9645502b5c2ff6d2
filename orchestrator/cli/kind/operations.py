"""The commands of kind other than ``create cluster``. Each raises ``CommandError``."""

import argparse
import json
import platform
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path
from urllib.parse import quote

from orchestrator.apimachinery.architectures import name_architecture
from orchestrator.cli.errors import CommandError
from orchestrator.cli.kind import ownership
from orchestrator.cli.kind.delegation import run_podium
from orchestrator.cli.kind.ownership import KindCluster
from orchestrator.daemon import datadir, kubeconfig_files
from orchestrator.daemon.kubeconfig_editing import KubeconfigFileError
from orchestrator.version import __version__

KIND_VERSION = "0.32.0"
"""The release of kind whose commands these are. Scripts compare it with the oldest release that they accept."""


def report(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def print_version(options: argparse.Namespace) -> None:
    machine = f"{sys.platform}/{name_architecture(platform.machine())}"
    if options.version:
        print(f"kind version {KIND_VERSION}")
        report(f"This is Podium {__version__}, which takes the commands of kind.")
    else:
        print(KIND_VERSION if options.quiet else f"kind v{KIND_VERSION} podium{__version__} {machine}")


def delete_cluster(options: argparse.Namespace) -> None:
    cluster = ownership.select_cluster(options)
    report(f'Deleting cluster "{cluster.name}" ...')
    remove_cluster(cluster, ownership.list_kubeconfigs(options))


def delete_clusters(options: argparse.Namespace) -> None:
    if not options.all and not options.names:
        raise CommandError("no cluster names provided")
    deleted, errors = [], []
    for cluster in list(map(KindCluster, options.names)) or ownership.list_clusters():
        try:
            remove_cluster(cluster, ownership.list_kubeconfigs(options))
        except CommandError as error:
            errors.append(str(error))
        else:
            deleted.append(cluster.name)
    report(f"Deleted clusters: {json.dumps(deleted, separators=(' ', ':'))}")
    if errors:
        raise CommandError("\n".join(errors))


def remove_cluster(cluster: KindCluster, kubeconfigs: list[Path]) -> None:
    """Stop a cluster of this command, and delete its data and its kubeconfig entries. A free name is no error."""
    if not cluster.exists():
        ownership.check_no_other_cluster(cluster)
        return
    nodes, selection = cluster.list_nodes(), f"--data-dir={cluster.data_dir}"
    run_podium("down", "--grace-period=0", selection)
    for error in kubeconfig_files.remove_cluster(cluster.data_dir, kubeconfigs):
        report(f"the cluster may remain in a kubeconfig: {error}")
    for line in run_podium("reset", "--yes", selection):
        if line.startswith("kept"):
            report(line)
    report(f"Deleted nodes: {json.dumps(nodes, separators=(' ', ':'))}")


def print_clusters(options: argparse.Namespace) -> None:
    _print_names([cluster.name for cluster in ownership.list_clusters()], "No kind clusters found.")


def print_nodes(options: argparse.Namespace) -> None:
    if options.all_clusters:
        nodes = [node for cluster in ownership.list_clusters() for node in cluster.list_nodes()]
        _print_names(nodes, "No kind nodes for any cluster.")
    else:
        cluster = ownership.select_cluster(options)
        _print_names(cluster.list_nodes(), f'No kind nodes found for cluster "{cluster.name}".')


def _print_names(names: list[str], notice: str) -> None:
    if names:
        print("\n".join(names))
    else:
        report(notice)


def print_kubeconfig(options: argparse.Namespace) -> None:
    import yaml

    cluster = _require_kubeconfig(options)
    print(yaml.safe_dump(kubeconfig_files.load_entries(cluster.data_dir).current), end="")


def export_kubeconfig(options: argparse.Namespace) -> None:
    merge_kubeconfig(_require_kubeconfig(options), ownership.list_merge_targets(options))


def merge_kubeconfig(cluster: KindCluster, paths: list[Path]) -> None:
    ownership.check_context_is_free(cluster, paths)
    try:
        _, context = kubeconfig_files.merge_cluster(cluster.data_dir, paths, select=True)
    except KubeconfigFileError as error:
        raise CommandError(str(error)) from error
    report(f'Set kubectl context to "{context}"')


def _require_kubeconfig(options: argparse.Namespace) -> KindCluster:
    cluster = _require_cluster(options)
    if options.internal:
        raise CommandError(
            "--internal names the container of a node, and Podium's nodes are not containers; in a pod, use its "
            "ServiceAccount, and in another container, use the usual kubeconfig with `docker run --network host`"
        )
    if not datadir.find_admin_kubeconfig(cluster.data_dir).exists():
        raise CommandError(f'the cluster "{cluster.name}" has not started')
    return cluster


def _require_cluster(options: argparse.Namespace) -> KindCluster:
    cluster = ownership.select_cluster(options)
    if not cluster.exists():
        ownership.check_no_other_cluster(cluster)
        raise CommandError(f'no nodes found for cluster "{cluster.name}"')
    return cluster


def export_logs(options: argparse.Namespace) -> None:
    cluster = _require_cluster(options)
    folder = options.folder or tempfile.mkdtemp(prefix="podium-logs-")
    report(f'Exporting logs for cluster "{cluster.name}" to:')
    print(folder)
    with tempfile.TemporaryDirectory(prefix="podium-") as scratch:
        archive = Path(scratch, "logs.tar.gz")
        run_podium("verb.containers.logs", f"--export={archive}", f"--data-dir={cluster.data_dir}")
        with tarfile.open(archive) as tar:
            for member in tar:
                if (content := tar.extractfile(member)) is not None:
                    path = Path(folder, *Path(member.name).parts[1:])
                    path.parent.mkdir(parents=True, exist_ok=True)
                    with path.open("wb") as file:
                        shutil.copyfileobj(content, file)


def load_images(options: argparse.Namespace) -> None:
    """The nodes run their containers in the engine, so they have each of its images."""
    _require_nodes(options)
    for image in options.images:
        if (details := ownership.query_engine(f"/images/{quote(image, safe='/:@')}/json")) is None:
            raise CommandError(f'image: "{image}" not present locally')
        report(f'Image: "{image}" with ID "{details["Id"]}" found to be already present on all nodes.')


def load_archives(options: argparse.Namespace) -> None:
    selection = f"--kubeconfig={datadir.find_admin_kubeconfig(_require_nodes(options).data_dir)}"
    for path in options.archives:
        with tempfile.NamedTemporaryFile(prefix="podium-image-", suffix=".tar") as copy:
            if is_pipe := path.is_fifo():  # As in <(docker save ...). An archive is read more than once.
                with path.open("rb") as pipe:
                    shutil.copyfileobj(pipe, copy)
                copy.flush()
            report("\n".join(run_podium("image", "load", copy.name if is_pipe else str(path.absolute()), selection)))


def _require_nodes(options: argparse.Namespace) -> KindCluster:
    cluster = _require_cluster(options)
    for node in filter(None, ",".join(options.nodes).split(",")):
        if node not in cluster.list_nodes():
            raise CommandError(f'unknown node: "{node}"')
    return cluster
