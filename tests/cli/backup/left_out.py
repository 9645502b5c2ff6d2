"""The entries of a data directory that a backup does not copy as they are."""

from fnmatch import fnmatch

from orchestrator.cli.backup.manifest import CLUSTER_PATHS

REWRITTEN = ("store", "options.json", "restored-settings", "claims")
"""The archive has their content in another form."""
REASONS = {
    "describes a process or a command of this machine": (
        *("daemon.json", "process.json", "shutdown", "last-run", "last-backup", "daemon.log*", "history"),
        *("down.incomplete", "backup.part", "restore.part", "restore.incomplete"),
    ),
    "describes this machine's pods, kernel rules and network container": (
        *("nodes", "pods", "volumes", "nftables", "network/router.json", "network/socket", "network/nftables"),
    ),
    "the next start writes it again": (
        *("kubeconfig", "admin.kubeconfig", "encryption-key-path", "misplaced-objects", "identity"),
    ),
    "a copy must not share it with the original, and a restore in place keeps it": (
        *("port", "kubeconfig-copies", "kind-name", "kind-settings.yaml"),
    ),
    "a restored cluster is a new incarnation with one member": (
        *("incarnation.json", "member.json", "members.json", "join.json", "joined", "store.removed"),
    ),
    "belongs to the user, and a restore in place keeps it": ("manifests", "host-paths", "backups", "replaced-*"),
}
LEFT_OUT = {name: reason for reason, names in REASONS.items() for name in names}


def list_unknown_entries(data_dir):
    """The entries of a real data directory that are neither backed up nor left out on purpose."""
    names = [str(path.relative_to(data_dir)) for pattern in ("*", "network/*") for path in data_dir.glob(pattern)]
    patterns = ("network", *CLUSTER_PATHS, *REWRITTEN, *LEFT_OUT)
    return sorted(name for name in names if not any(fnmatch(name, pattern) for pattern in patterns))
