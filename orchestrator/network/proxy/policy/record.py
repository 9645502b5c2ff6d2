"""The namespaces that had NetworkPolicies when this machine last knew them.

Static pods start even without an API server, unless this record shows that a policy may isolate them.
"""

from collections.abc import Collection
from pathlib import Path

from orchestrator.private_files import write_private_file

RECORD_FILE = "nftables/policy-namespaces"
"""In the data directory, with one name on each line."""


def read_policy_namespaces(data_dir: Path) -> set[str]:
    try:
        return set((data_dir / RECORD_FILE).read_text().split())
    except FileNotFoundError:
        return set()


def write_policy_namespaces(data_dir: Path, namespaces: Collection[str]) -> None:
    """Raises ``OSError``."""
    if read_policy_namespaces(data_dir) != set(namespaces):
        (data_dir / RECORD_FILE).parent.mkdir(exist_ok=True)
        write_private_file(data_dir / RECORD_FILE, "".join(f"{name}\n" for name in sorted(namespaces)).encode())
