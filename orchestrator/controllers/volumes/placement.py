"""Decides which machine holds a local volume that an earlier release created without a node affinity. Pure."""

from collections.abc import Collection, Iterable
from pathlib import PurePosixPath

from orchestrator.client.nodes.volumes import VolumeDirectory
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import PENDING, get_pod_info


def choose_holders(directories: Iterable[VolumeDirectory], consumer_nodes: Collection[str]) -> list[VolumeDirectory]:
    """The machines that may hold the volume's data; the choice is certain if there is exactly one.

    Earlier releases created an empty directory wherever a pod ran, so several machines may have one. A directory with
    files is preferred, and among equals the directory that the pods use now.
    """
    existing = [directory for directory in directories if directory.exists]
    candidates = [directory for directory in existing if directory.has_files] or existing
    in_use = [directory for directory in candidates if any(node in consumer_nodes for node in directory.nodes)]
    candidates = in_use or candidates
    is_one_directory = len({directory.path for directory in candidates}) == 1 and all(map(_is_in_member, candidates))
    if is_one_directory or not any(directory.has_files for directory in candidates):
        return candidates[:1]
    return candidates


def may_be_unused(recorded_path: str, base_path: str, consumers: Iterable[View]) -> bool:
    """Whether a missing directory can mean that no pod has used the volume yet, rather than that its data is lost.

    The data counts as lost if a pod of the claim has run, or if the cluster is no longer in the data directory in which
    the volume was provisioned.
    """
    has_run = any(get_pod_info(pod).phase != PENDING or get_pod_info(pod).restarts for pod in consumers)
    return not has_run and _find_data_dir(PurePosixPath(recorded_path).parent) == _find_data_dir(
        PurePosixPath(base_path)
    )


def _find_data_dir(claims_directory: PurePosixPath) -> PurePosixPath:
    """The data directory that contains the directory of claims; for a member, the data directory of the group."""
    data_dir = claims_directory.parent
    return data_dir.parent if data_dir.name.startswith("member-") else data_dir


def _is_in_member(directory: VolumeDirectory) -> bool:
    """Whether the directory is in a member's data directory, which the other members of its machine also search."""
    return PurePosixPath(directory.path).parent.parent.name.startswith("member-")
