"""Makes a cluster that has just started the one that kubectl and the verbs reach."""

import argparse
import os
import shutil
import sys
from pathlib import Path

from orchestrator.cli.hints import find_program, format_kubeconfig_export
from orchestrator.daemon import named_clusters


def connect_kubectl(data_dir: Path, options: argparse.Namespace) -> str:
    """Select the cluster's context as the options of ``podium up`` say. Returns the command that lists its pods.

    A kubeconfig that cannot be changed causes only a warning, because the cluster works without it.
    """
    program = "kubectl" if shutil.which("kubectl") else find_program()
    export_command = f"{format_kubeconfig_export(data_dir / 'kubeconfig')} && {program} get pods"
    has_name = named_clusters.get_cluster_name(data_dir) or data_dir == named_clusters.get_data_dir("default")
    if not has_name or getattr(options, "data_dir_argument", "") == "--data-dir":
        return export_command
    from orchestrator.daemon import kubeconfig_files
    from orchestrator.daemon.kubeconfig_editing import KubeconfigFileError

    files = kubeconfig_files.list_user_kubeconfigs(os.environ)
    is_own_file = files[0].resolve().parent == data_dir.resolve()
    targets = files[:1] if is_own_file else kubeconfig_files.list_merge_targets(os.environ)
    before = kubeconfig_files.find_current_context(data_dir, targets)
    try:
        if not (is_own_file and before.is_own):
            kubeconfig_files.merge_cluster(data_dir, targets, select=not (options.keep_context or before.is_own))
    except KubeconfigFileError as error:
        print(f"podium up: the cluster has no context in your kubeconfig: {error}", file=sys.stderr)
    current = kubeconfig_files.find_current_context(data_dir, files)
    if current.is_own:
        change = f" (it was {before.name})" if before.name and not before.is_own else ""
        print(f"the current context is {current.name}{change}", flush=True)
        return f"{program} get pods"
    if current.path and kubeconfig_files.is_in_data_dir(current.path.resolve()):
        print(
            f"podium up: commands still go to the cluster in {current.path.parent}, because KUBECONFIG names its file",
            file=sys.stderr,
        )
    elif current.name:
        print(f"podium up: commands still go to the context {current.name} of {current.path}", file=sys.stderr)
    return export_command
