"""``podium kind create cluster``: translates the configuration, and runs ``podium up`` with the result."""

import argparse
import os
import shlex
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cli.errors import CommandError
from orchestrator.cli.kind import ownership
from orchestrator.cli.kind.operations import merge_kubeconfig, remove_cluster, report
from orchestrator.cli.kind.ownership import KindCluster
from orchestrator.cli.remote.durations import parse_time_span
from orchestrator.private_files import write_private_file

if TYPE_CHECKING:
    from orchestrator.cli.kind.plan import ClusterPlan

SHARING_NOTE = (
    "the nodes share this machine's ports and images; "
    "for separate nodes, build the node image with `podium node-image` and use the real kind"
)


def create_cluster(options: argparse.Namespace) -> None:
    from orchestrator.cli.kind import ports, schema, translation
    from orchestrator.cli.kind.plan import VERSION_VARIABLE
    from orchestrator.cluster.host.privileges import may_change_network

    began, wait_seconds = time.monotonic(), _parse_wait(options.wait)
    configuration = schema.read_configuration(options.config)
    cluster, kubeconfigs = ownership.select_cluster(options, configuration.name), ownership.list_merge_targets(options)
    ownership.check_name(cluster)
    if cluster.exists():
        raise ownership.build_exists_error(cluster)
    version = os.environ.get(VERSION_VARIABLE, "")
    plan = translation.translate(
        configuration, cluster.name, options.image, is_root=may_change_network(), version=version
    )
    if plan.refusals:
        raise CommandError("\n  ".join(["Podium cannot create this cluster:", *dict.fromkeys(plan.refusals)]))
    _check_engine(cluster)
    ownership.check_no_other_cluster(cluster)
    ownership.check_context_is_free(cluster, kubeconfigs)
    ports.check_host_ports(plan)
    report(f'Creating cluster "{cluster.name}" with Podium ...')
    for note in dict.fromkeys((SHARING_NOTE, *plan.notes)):
        report(f" • {note}")
    ownership.claim_name(cluster)
    try:
        _start_cluster(cluster, plan, wait_seconds)
        merge_kubeconfig(cluster, kubeconfigs)
    except CommandError, OSError, KeyboardInterrupt:
        if not options.retain:
            with suppress(CommandError):  # The first error is the one that explains the failure.
                remove_cluster(cluster, kubeconfigs)
        raise
    selection = f" --kubeconfig {shlex.quote(options.kubeconfig)}" if options.kubeconfig else ""
    report(f"Created in {time.monotonic() - began:.1f} s. You can now use your cluster with:\n")
    report(f"kubectl cluster-info --context {cluster.context}{selection}\npodium status {cluster.data_dir.name}")


def _parse_wait(text: str) -> float:
    try:
        return parse_time_span(text)
    except argparse.ArgumentTypeError:
        raise CommandError(f"--wait: expected a duration such as 30s or 5m, found {text!r}") from None


def _check_engine(cluster: KindCluster) -> None:
    from orchestrator.cli.container.detection import needs_container
    from orchestrator.cluster.nodes.engines import check_docker

    for variable in ("KIND_EXPERIMENTAL_DOCKER_NETWORK", "KIND_EXPERIMENTAL_PODMAN_NETWORK"):
        if os.environ.get(variable):
            raise CommandError(
                f"{variable} selects a network for the containers of nodes, which Podium lacks; unset it"
            )
    provider = os.environ.get("KIND_EXPERIMENTAL_PROVIDER") or "docker"
    if provider != "docker" and not (provider == "podman" and "Podman" in str(ownership.query_engine("/version"))):
        raise CommandError(
            f"KIND_EXPERIMENTAL_PROVIDER is {provider}, but Podium uses the engine of the docker command; "
            "unset the variable, or run `podman system service` and put its socket into DOCKER_HOST"
        )
    if sys.platform != "linux" or needs_container(cluster.data_dir, "docker"):
        raise CommandError(
            "`podium kind` needs a Docker engine on this Linux machine; "
            "with Docker Desktop or a remote engine, use `podium up NAME`"
        )
    if problem := check_docker():
        raise CommandError(f"{problem.reason}; {problem.remedy}")


def _start_cluster(cluster: KindCluster, plan: ClusterPlan, wait_seconds: float) -> None:
    import yaml

    from orchestrator.cli import last_start, up
    from orchestrator.cli.background import start_detached_daemon
    from orchestrator.cli.clusters.files import KIND_SETTINGS_FILE
    from orchestrator.cli.kind.preparation import prepare_cluster
    from orchestrator.cluster.errors import ConfigError
    from orchestrator.cluster.membership import NODE_NAMES_FILE

    for node in plan.nodes:
        for mount in node.mounts:
            # As with kind, a missing path becomes a folder. Where this user may not create it, Docker does for a pod.
            with suppress(FileExistsError, PermissionError):
                Path(mount.machine_path).mkdir(parents=True)
    settings_file = cluster.data_dir / KIND_SETTINGS_FILE
    write_private_file(settings_file, yaml.safe_dump(plan.build_settings()).encode())
    write_private_file(cluster.data_dir / NODE_NAMES_FILE, "".join(f"{node.name}\n" for node in plan.nodes).encode())
    last_start.save_start_options(cluster.data_dir, {"config": str(settings_file)})
    up.arguments(parser := argparse.ArgumentParser())
    try:
        config = up.build_cluster_config(parser.parse_args([cluster.data_dir.name, f"--config={settings_file}"]))
        record = start_detached_daemon(config)
    except (CommandError, ConfigError) as error:
        raise CommandError(f"failed to create cluster: {str(error).removeprefix('podium up: ')}") from error
    if degradations := record.format_degradations().strip():
        report(degradations)
    if not prepare_cluster(cluster.data_dir, plan.nodes, wait_seconds):
        report(" • WARNING: Timed out waiting for Ready")
