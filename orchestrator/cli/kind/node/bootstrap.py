"""The program ``kubeadm`` of a node: ``init`` and ``join`` configure Podium, and start it as the service "kubelet".

kind calls the program once. At a restart of the node, runit starts the service with the stored settings.
"""

import argparse
import os
import socket
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import yaml

from orchestrator.cli import join
from orchestrator.cli.errors import CommandError, print_error
from orchestrator.cli.kind.delegation import run_podium
from orchestrator.cli.kind.kubeadm import Document
from orchestrator.cli.kind.node.image import NOTES_FILE
from orchestrator.cli.kind.node.objects import WORKER_CONFIGURATIONS, list_objects, render_coredns
from orchestrator.cli.kind.node.preloaded_images import COREDNS_NAME_FILE
from orchestrator.cli.kind.node.settings import NodeSetup, translate_node
from orchestrator.cli.kind.preparation import NODES, poll, prepare_cluster
from orchestrator.cli.remote.access import load_access
from orchestrator.cli.remote.connection import MERGE, ApiConnection
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.nodes.joining import SETUP_NOTES_ANNOTATION, compute_ca_hash
from orchestrator.cluster.host.addresses import is_loopback_host, resolve_host
from orchestrator.cluster.membership import NODE_NAMES_FILE
from orchestrator.daemon import datadir
from orchestrator.daemon.joining.discovery import fetch_unverified_authority
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.daemon.joining.membership_file import load_node_access, read_membership
from orchestrator.kubelet.csi.root import DEFAULT_ROOT, PER_NODE_DIRECTORIES
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY
from orchestrator.machine_network.netlink import read_routes
from orchestrator.private_files import create_private_directory, write_private_file

SETTINGS_FILE = Path("/etc/kubernetes/podium.yaml")
ADMIN_KUBECONFIG = Path("/etc/kubernetes/admin.conf")
VOLUMES_DIRECTORY = Path("/var/local-path-provisioner")
"""Users of kind mount a folder here to reach the files of their claims."""
EXIT_MARKER = Path("/run/podium-exited")
CONFIGMAPS = "/api/v1/namespaces/kube-system/configmaps"
MACHINE_NAME = "host.docker.internal"
TOKEN_LIFETIME = "5m"
"""kind's token is the same in every cluster, and its workers join within seconds."""
START_SECONDS = 240.0
"""kubeadm waits this long for a control plane."""
USUAL_PATHS = {
    **{DEFAULT_ROOT / name: f"kubelet/{name}" for name in PER_NODE_DIRECTORIES},
    DEFAULT_ROOT / "device-plugins": "device-plugins",
    Path("/var/log/pods"): "log/pods",
    Path("/var/log/containers"): "log/containers",
}
"""The kubelet's directories, with their places in the directory of Podium's node."""


def main() -> int:
    parser = argparse.ArgumentParser("kubeadm", usage="this node runs Podium; only kind may call kubeadm init and join")
    parser.add_argument("command", choices=("init", "join"))
    parser.add_argument("--config", type=Path, required=True)
    parser.add_argument("--skip-phases", default="")
    parser.add_argument("--skip-token-print", action="store_true")
    parser.add_argument("--v")
    options = parser.parse_args()
    try:
        if SETTINGS_FILE.exists():
            raise CommandError("this node is set up already")
        documents = {item["kind"]: item for item in yaml.safe_load_all(options.config.read_bytes()) if item}
        if options.skip_phases:  # Older releases of kind name the phases here instead of in the file.
            documents[f"{options.command.title()}Configuration"]["skipPhases"] = options.skip_phases.split(",")
        create_private_directory(data_dir := datadir.default_data_dir())
        (start_control_plane if options.command == "init" else start_worker)(documents, data_dir)
    except (CommandError, JoinError, OSError, yaml.YAMLError) as error:
        return print_error(f"Podium cannot set up {socket.gethostname()}: {error}")
    return 0


def start_control_plane(documents: Document, data_dir: Path) -> None:
    plan = _plan_node(documents, is_worker=False)
    _write_settings(plan)
    write_private_file(data_dir / NODE_NAMES_FILE, f"{plan.nodes[0].name}\n".encode())
    _link_usual_paths(data_dir, plan.nodes[0].name)
    manifest = data_dir / "manifests/coredns.yaml"  # The daemon applies this file before it creates stand-ins.
    if COREDNS_NAME_FILE.exists():
        create_private_directory(manifest.parent)
        text = render_coredns(plan, COREDNS_NAME_FILE.read_text(), Path("/etc/resolv.conf").read_text())
        write_private_file(manifest, text.encode())
    _start_service(data_dir)
    prepare_cluster(data_dir, plan.nodes, 0)
    manifest.unlink(missing_ok=True)  # A restart must not undo the user's edits.
    kubeconfig = datadir.find_admin_kubeconfig(data_dir)
    access = load_access(str(kubeconfig), None, {}, data_dir)
    _write_admin_kubeconfig(kubeconfig, plan.endpoint)
    Path("/etc/kubernetes/pki/ca.crt").write_bytes(access.authority)
    with closing(ApiConnection(access)) as api:
        for path, obj in list_objects(plan, documents, access.authority):
            api.request("POST", path, body=obj)
    for token in plan.tokens:
        run_podium("token", "create", token, f"--ttl={TOKEN_LIFETIME}", "--quiet", f"--kubeconfig={kubeconfig}")
    _complete_node(plan, access, data_dir)


def start_worker(documents: Document, data_dir: Path) -> None:
    """As with kubeadm, a worker takes the configurations of the control plane, and kind pins no authority."""
    plan = _plan_node(documents | {kind: {} for kind in WORKER_CONFIGURATIONS}, is_worker=True)
    url, [token] = f"https://{plan.endpoint}", plan.tokens
    authority = fetch_unverified_authority(url)
    with closing(ApiConnection(ClusterAccess(url, authority=authority.encode(), token=token))) as api:
        for kind, (name, key) in WORKER_CONFIGURATIONS.items():
            documents[kind] = yaml.safe_load(api.get(f"{CONFIGMAPS}/{name}")["data"][key])
    plan = _plan_node(documents, is_worker=True)
    _write_settings(plan)
    join.arguments(parser := argparse.ArgumentParser())
    words = [url, f"--token={token}", f"--ca-hash={compute_ca_hash(authority)}", f"--node-name={plan.nodes[0].name}"]
    join.join_with_token(parser.parse_args([*words, f"--config={SETTINGS_FILE}"]), datadir.inspect_data_dir(data_dir))
    _link_usual_paths(data_dir, plan.nodes[0].name)
    _start_service(data_dir)
    membership = read_membership(data_dir)
    assert membership is not None, "the node has just joined"
    _complete_node(plan, load_node_access(data_dir, membership), data_dir)


def _plan_node(documents: Document, *, is_worker: bool) -> NodeSetup:
    version = Path("/kind/version").read_text().strip()
    plan = translate_node(documents, socket.gethostname(), version, is_worker=is_worker)
    if plan.refusals:
        raise CommandError("\n  ".join(["these settings cannot work:", *dict.fromkeys(plan.refusals)]))
    plan.notes += Path(NOTES_FILE).read_text().splitlines()
    return plan


def _write_settings(plan: NodeSetup) -> None:
    # Docker Desktop and Podman name the user's machine. With other engines, that machine is the gateway.
    gateways = (route.gateway for route in read_routes() if route.destination.endswith("/0"))
    addresses = [text for text in (resolve_host(MACHINE_NAME), *gateways) if text and not is_loopback_host(text)]
    dns = {"dns": {"hosts": {MACHINE_NAME: addresses[:1]}}} if addresses else {}
    write_private_file(SETTINGS_FILE, yaml.safe_dump(plan.build_settings() | dns).encode())


def _start_service(data_dir: Path) -> None:
    Path("/etc/service/kubelet/down").unlink()
    subprocess.run(["sv", "up", "kubelet"], check=True)
    record = datadir.record_path(data_dir)
    if not poll(lambda: record.exists() or EXIT_MARKER.exists(), START_SECONDS) or not record.exists():
        lines = subprocess.run(["journalctl", "--lines=10"], capture_output=True, text=True).stdout
        raise CommandError(f"it did not start; the node's log ends with:\n{lines}")


def _write_admin_kubeconfig(source: Path, endpoint: str) -> None:
    """kind expects one entry of each type. Podium's extensions would tie the entries to a data directory."""
    document = yaml.safe_load(source.read_bytes())
    for section in ("cluster", "user", "context"):
        [entry] = document[f"{section}s"]
        entry[section].pop("extensions", None)
    document["clusters"][0]["cluster"]["server"] = f"https://{endpoint}"
    write_private_file(ADMIN_KUBECONFIG, yaml.safe_dump(document).encode())


def _complete_node(plan: NodeSetup, access: ClusterAccess, data_dir: Path) -> None:
    """Store the notes in the Node, because kind hides this program's output, and create the linked directories."""
    name, notes = plan.nodes[0].name, "\n".join(dict.fromkeys(plan.notes))
    change = {
        "metadata": {"annotations": {SETUP_NOTES_ANNOTATION: notes or None}},
        "spec": {"providerID": plan.provider_id},
    }
    with closing(ApiConnection(access)) as api:
        api.request("PATCH", f"{NODES}/{name}", body=change, content=MERGE)
    for path in USUAL_PATHS.values():
        (data_dir / "nodes" / name / path).mkdir(parents=True, exist_ok=True)


def _link_usual_paths(data_dir: Path, node: str) -> None:
    """The links are relative, so that they also work in a pod that mounts the node's root. ``extraMounts`` win."""
    links = {link: data_dir / "nodes" / node / path for link, path in USUAL_PATHS.items()}
    links |= {data_dir / "seccomp": DEFAULT_ROOT / "seccomp", data_dir / CLAIMS_DIRECTORY: VOLUMES_DIRECTORY}
    VOLUMES_DIRECTORY.mkdir(mode=0o700, exist_ok=True)
    for link, target in links.items():
        link.parent.mkdir(parents=True, exist_ok=True)
        if not link.exists():
            link.symlink_to(os.path.relpath(target, link.parent))


if __name__ == "__main__":
    sys.exit(main())
