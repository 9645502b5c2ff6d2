"""Clusters on which command lines run one after the other. After each line, a site reports and undoes the changes."""

import gc
import re
import shutil
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress

from podium import Cluster, StatusError
from tests.cli.comparison import objects

KINDS = (
    *("deployments", "statefulsets", "cronjobs", "jobs", "replicasets", "controllerrevisions", "pods", "services"),
    *("configmaps", "secrets", "serviceaccounts", "horizontalpodautoscalers", "ingresses", "resourcequotas"),
    *("poddisruptionbudgets", "roles", "rolebindings", "clusterroles", "clusterrolebindings", "priorityclasses"),
    *("nodes", "namespaces"),
)
"""Owners come before their dependents."""
DERIVED_KINDS = ("replicasets", "controllerrevisions", "pods")
"""If these have an owner, the owner's spec stands for them."""
VOLATILE_FIELDS = frozenset(
    (
        *("uid", "resourceVersion", "creationTimestamp", "deletionTimestamp", "managedFields", "generation", "status"),
        *("clusterIPs", "nodePort", "timeAdded", "batch.kubernetes.io/controller-uid", "controller-uid"),
        "kubectl.kubernetes.io/last-applied-configuration",
        *("autoscaling.alpha.kubernetes.io/conditions", "autoscaling.alpha.kubernetes.io/current-metrics"),
    )
)
VOLATILE_TEXT = (
    (re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)"), "TIME"),
    (re.compile(r"10\.\d+\.\d+\.\d+|127\.0\.0\.1:\d+"), "ADDRESS"),
    (re.compile(r"\b(web|api|stuck)-[a-z0-9]{6,10}-[a-z0-9]{5}\b"), r"\1-POD"),
    (re.compile(r"kube-api-access-\w+"), "kube-api-access"),
    (re.compile(r"-----BEGIN CERTIFICATE.*|eyJ[\w-]+\.[\w.-]+", re.DOTALL), "CREDENTIAL"),
)


def mask_text(text):
    for pattern, replacement in VOLATILE_TEXT:
        text = pattern.sub(replacement, text)
    return text


def flatten(value, path=""):
    """The values that are set, by their paths, without those that differ between equal objects."""
    if isinstance(value, dict):
        entries = [(f"{path}.{key}", item) for key, item in value.items() if key not in VOLATILE_FIELDS]
    elif isinstance(value, list):
        entries = [(f"{path}[{index}]", item) for index, item in enumerate(value)]
    else:
        return {} if value is None else {path: mask_text(value) if isinstance(value, str) else value}
    return {leaf: item for entry_path, entry in entries for leaf, item in flatten(entry, entry_path).items()}


def subtract(before, after):
    """By object, the fields that have changed, or None for a deleted object."""
    changes = dict.fromkeys(before.keys() - after.keys())
    for key, fields in after.items():
        if fields != (old := before.get(key, {})):
            changes[key] = {path: fields.get(path) for path in {*old, *fields} if old.get(path) != fields.get(path)}
    return changes


class Site(ExitStack):
    """Commands run in ``work``, with ``kubeconfig``."""

    def __init__(self, folder):
        super().__init__()
        self.folder, self.work, self.kubeconfig = folder, folder / "work", folder / "kubeconfig"

    def __enter__(self):
        self.write_files()
        self.start()
        return self

    def start(self):
        self.cluster = self.enter_context(self.create_cluster())
        self.kubeconfig.write_text(self.cluster.kubeconfig())
        self.populate()
        self.baseline = self.read_state()

    def write_files(self):
        shutil.rmtree(self.work, ignore_errors=True)
        for name, text in objects.FILES.items():
            (self.work / name).parent.mkdir(parents=True, exist_ok=True)
            (self.work / name).write_text(text)

    def take_changes(self):
        if changes := subtract(self.baseline, self.read_state()):
            self.undo(changes)
            if self.read_state() != self.baseline:
                self.close()
                self.start()
        return changes


class ObjectSite(Site):
    """Three simulated nodes in virtual time. The state is the cluster's objects."""

    def create_cluster(self):
        return Cluster.start(nodes=3, serve=True, clock="virtual")

    def populate(self):
        self.flattened, self.decoded = {}, {}
        self.cluster.apply(objects.build("Namespace", "shop", namespace=""))
        self.apply_stages(lambda namespace, name: True)
        self.reset_nodes()

    @contextmanager
    def around_command(self):
        """Advance the virtual clock while a command waits, because a controller may repeat a write after a delay."""
        has_ended = threading.Event()

        def advance():
            while not has_ended.wait(0.5):
                self.settle(1)

        with ThreadPoolExecutor(1) as pool:
            advancing = pool.submit(advance)
            try:
                yield
            finally:
                has_ended.set()
                advancing.result()

    def settle(self, seconds):
        self.cluster.advance(seconds)

    def apply_stages(self, is_wanted):
        for stage in objects.STAGES:
            if wanted := [obj for obj in stage if is_wanted(obj["metadata"]["namespace"], obj["metadata"]["name"])]:
                self.cluster.apply(wanted)
                self.settle(5)

    def reset_nodes(self):
        for name, fields in objects.NODES.items():
            node = self.cluster.get(f"node/{name}")
            labels = {key: None for key in node["metadata"]["labels"] if "/" not in key} | fields["labels"]
            annotations = {key: None for key in node["metadata"].get("annotations", ()) if "/" not in key}
            spec = {"taints": None, "unschedulable": None} | fields["spec"]
            self.cluster.patch(
                f"node/{name}", {"metadata": {"labels": labels, "annotations": annotations}, "spec": spec}
            )

    def list_objects(self):
        """Only changed objects are decoded, because most lines change few."""

        async def list_encoded(cluster):
            return {kind: (await cluster.client.list(await cluster.kind(kind))).items for kind in KINDS}

        for kind, items in self.cluster.call(list_encoded(self.cluster.cluster)).items():
            for item in items:
                if (obj := self.decoded.get(key := (kind, item.metadata, item.revision))) is None:
                    obj = self.decoded[key] = item.decode()
                yield kind, obj["metadata"].get("namespace", ""), obj["metadata"]["name"], obj

    def read_state(self):
        self.settle(2)
        state = {}
        for kind, namespace, name, obj in self.list_objects():
            if kind not in DERIVED_KINDS or not obj["metadata"].get("ownerReferences"):
                version = (kind, namespace, name, obj["metadata"]["resourceVersion"])
                if version not in self.flattened:
                    self.flattened[version] = flatten(obj)
                state[mask_text(f"{kind}/{namespace}/{name}")] = self.flattened[version]
        return state

    def undo(self, changes):
        """Delete each changed object with its family, such as ``web`` and ``web-0``, and create the family again."""
        keys = [key.split("/") for key in changes if not key.startswith("nodes/")]
        families = {(namespace, name.partition("-")[0]) for _, namespace, name in keys}
        for kind, namespace, name, _ in list(self.list_objects()):
            if (namespace, name.partition("-")[0]) in families and kind != "nodes":
                with suppress(StatusError):
                    self.cluster.delete(kind, name, namespace=namespace, grace_seconds=0)
        with suppress(StatusError):
            self.reset_nodes()
            self.settle(10)
            self.apply_stages(lambda namespace, name: (namespace, name) in families)


class ProgramSite(Site):
    """One node that runs processes. The state is the files of the work folder, which the pods can write too."""

    def create_cluster(self):
        return Cluster.start(runtime="process", serve=True)

    def populate(self):
        for name, containers in (("p", ["main"]), ("two", ["main", "side"])):
            script = "for number in $(seq 12); do echo $0 $number; done; exec sleep 3600"
            entries = [
                {"name": entry, "image": "podium/sh", "command": ["sh", "-c", script, entry]} for entry in containers
            ]
            spec = {"containers": entries, "terminationGracePeriodSeconds": 0}
            self.cluster.apply(objects.build("Pod", name, {"app": name, "tier": "x"}, spec=spec))
        for name in ("p", "two"):
            self.cluster.wait(f"pod/{name}")

    @contextmanager
    def around_command(self):
        """``exec`` and ``cp`` do not wait for the shutdown of TLS, because their process normally ends at once."""
        with warnings.catch_warnings(action="ignore", category=ResourceWarning):
            yield
            gc.collect()

    def read_state(self):
        files = (path for path in self.work.rglob("*") if path.is_file())
        return {str(path.relative_to(self.work)): {"text": path.read_text()} for path in files}

    def undo(self, changes):
        self.write_files()
