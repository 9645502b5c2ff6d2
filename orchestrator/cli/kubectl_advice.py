"""What only kubectl can do, and the kubectl command that does it on the same cluster."""

import os
import shlex
from collections.abc import Sequence
from pathlib import Path

from orchestrator.daemon import named_clusters

SUBCOMMANDS = {
    "apply": "edit-last-applied set-last-applied view-last-applied",
    "auth": "reconcile",
    "certificate": "approve deny",
    "cluster-info": "dump",
    "set": "selector serviceaccount sa subject",
}
"""The subcommands of kubectl that the same command of Podium lacks."""
GLOBAL_FLAGS = (
    "--as-user-extra --cache-dir --certificate-authority --client-certificate --client-key --disable-compression "
    "--insecure-skip-tls-verify --kuberc --log-flush-frequency --match-server-version --password --profile "
    "--profile-output --proxy-url -s --server --tls-server-name --token --user --username -v --v --vmodule "
    "--warnings-as-errors"
)
TEMPLATE_FLAGS = "--allow-missing-template-keys --template"
FLAGS = {
    "get": f"{TEMPLATE_FLAGS} --chunk-size --output-watch-events --server-print --subresource",
    "describe": "--chunk-size",
    "apply": f"{TEMPLATE_FLAGS} --all --cascade --force --grace-period --openapi-patch --overwrite --prune "
    "--prune-allowlist --subresource --timeout --validate --wait",
    "create": f"{TEMPLATE_FLAGS} --append-hash --edit --field-manager --raw --save-config --validate "
    "--windows-line-endings",
    "delete": "-i --interactive --raw",
    "replace": f"{TEMPLATE_FLAGS} --cascade --field-manager --force --grace-period --raw --save-config "
    "--subresource --timeout --validate --wait",
    "edit": f"{TEMPLATE_FLAGS} --field-manager -o --output --output-patch --save-config --show-managed-fields "
    "--validate --windows-line-endings",
    "patch": f"{TEMPLATE_FLAGS} --field-manager --local",
    "label": f"{TEMPLATE_FLAGS} --field-manager --local --resource-version",
    "annotate": f"{TEMPLATE_FLAGS} --field-manager --local --resource-version",
    "scale": f"{TEMPLATE_FLAGS} --resource-version --timeout",
    "set": f"{TEMPLATE_FLAGS} -e --env --field-manager --from --keys --list --local --overwrite --prefix --resolve",
    "autoscale": f"{TEMPLATE_FLAGS} --field-manager --memory --save-config",
    "rollout": f"{TEMPLATE_FLAGS} --field-manager",
    "run": f"{TEMPLATE_FLAGS} -R --annotations --cascade --detach-keys --field-manager --force --grace-period "
    "-k --kustomize --leave-stdin-open --override-type --overrides --privileged -q --quiet --recursive "
    "--save-config --timeout --wait",
    "expose": f"{TEMPLATE_FLAGS} --external-ip --field-manager --load-balancer-ip --override-type --overrides "
    "--save-config --session-affinity",
    "logs": "--all-pods --ignore-errors --insecure-skip-tls-verify-backend --max-log-requests --pod-running-timeout",
    "exec": "--pod-running-timeout -q --quiet",
    "attach": "--detach-keys --pod-running-timeout -q --quiet",
    "cp": "--no-preserve --retries",
    "port-forward": "--pod-running-timeout",
    "diff": "--concurrency --field-manager --force-conflicts --prune --prune-allowlist --server-side "
    "--show-managed-fields",
    "events": f"{TEMPLATE_FLAGS} --chunk-size",
    "top": "--show-capacity --show-swap --sum --use-protocol-buffers",
    "wait": f"{TEMPLATE_FLAGS} --local -o --output --show-managed-fields",
    "cordon": "",
    "uncordon": "",
    "drain": "--chunk-size --skip-wait-for-delete-timeout",
    "taint": f"{TEMPLATE_FLAGS} --field-manager --validate",
    "auth": f"{TEMPLATE_FLAGS} -o --output --show-managed-fields",
    "api-resources": "--cached --show-managed-fields --sort-by",
    "api-versions": "",
    "cluster-info": "",
    "explain": "--max-depth -o --output",
    "version": "-o --output",
}
"""By verb, the flags of kubectl 1.37 that Podium lacks."""
SECRET_WORDS = frozenset(("secret", "--token", "--password"))


def needs_kubectl(name: str, argv: Sequence[str]) -> bool:
    """Whether the arguments, which Podium has refused, have a subcommand or a flag that kubectl has."""
    known = SUBCOMMANDS.get(name, "").split()
    if name in FLAGS:
        known += f"{FLAGS[name]} {GLOBAL_FLAGS}".split()
    return any(_get_flag(word) in known for word in argv[: _find_end_of_flags(argv)])


def suggest_kubectl(name: str, argv: Sequence[str]) -> str:
    """The advice to run kubectl. Arguments that may be secret are left out."""
    cluster_options, argv = _select_same_cluster(list(argv))
    if SECRET_WORDS.intersection(map(_get_flag, argv)) or "Secret" in str(argv):
        return f"kubectl can do this; give the same arguments to: {shlex.join(['kubectl', *cluster_options, name])}"
    return f"kubectl can do this: {shlex.join(['kubectl', *cluster_options, name, *argv])}"


def _select_same_cluster(argv: list[str]) -> tuple[list[str], list[str]]:
    """The options with which kubectl finds Podium's kubeconfig, and the arguments without ``--cluster``."""
    from orchestrator.cli.remote.access import find_implicit_kubeconfig

    flags = [_get_flag(word) for word in argv[: _find_end_of_flags(argv)]]
    if "--cluster" in flags:
        index = flags.index("--cluster")
        end = index + (1 if "=" in argv[index] else 2)
        cluster = argv[index:end][-1].removeprefix("--cluster=")
        kubeconfig: Path | None = named_clusters.get_data_dir(cluster) / "kubeconfig"
        del argv[index:end]
    elif "--kubeconfig" in flags or ("--context" in flags and (Path.home() / ".kube" / "config").exists()):
        kubeconfig = None
    else:
        kubeconfig = find_implicit_kubeconfig(os.environ, Path.home())
    return [f"--kubeconfig={kubeconfig.expanduser()}"] if kubeconfig else [], argv


def _get_flag(word: str) -> str:
    return word[:2] if word.startswith("-") and not word.startswith("--") else word.partition("=")[0]


def _find_end_of_flags(argv: Sequence[str]) -> int:
    return argv.index("--") if "--" in argv else len(argv)
