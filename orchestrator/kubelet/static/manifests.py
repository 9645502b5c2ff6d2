"""Reads the manifests of a node's static pods, and gives them the defaults and the validation of the API server."""

import hashlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from orchestrator.api.codec.type_check import check_and_prune
from orchestrator.api.files.manifests import parse_documents
from orchestrator.api.files.syntax import FileSyntaxError, decode_text
from orchestrator.api.rules import find_rules
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.client.boundary import log_contained_exception
from orchestrator.kubelet.pods.pod import CONFIG_HASH, CONFIG_SOURCE, STATIC_UID_DIGITS, decode_pod
from orchestrator.kubelet.settings import CRITICAL_PRIORITY

SUFFIXES = ("", ".yaml", ".yml", ".json", ".manifest")
"""The suffixes of manifest files. Other files, such as the backup ``web.yaml.bak``, are ignored."""
MAX_FILE_BYTES = 3 * 1024**2
"""The maximum size of a manifest file, which equals the API server's limit for one request."""
PRIORITIES = {"system-cluster-critical": CRITICAL_PRIORITY, "system-node-critical": CRITICAL_PRIORITY + 1000}
"""The priority classes that are known without an API server."""
NO_EXECUTE_TOLERATION = {"operator": "Exists", "effect": "NoExecute"}
"""The toleration that every static pod gets, because evicting its mirror pod for a taint would have no effect."""

FindReference = Callable[[Object], str]
"""The first resource of the API that a pod refers to; "" if there is none."""


class ManifestScan(NamedTuple):
    """The result of reading the manifests: ``pods`` by uid, and a sentence for each error."""

    pods: dict[str, Object]
    errors: frozenset[str]


class _ManifestFile(NamedTuple):
    """The state of one manifest file.

    ``pods`` come from its last valid text. ``text`` is None if the file was missing at the last scan.
    """

    text: bytes | None = None
    pods: tuple[Object, ...] = ()
    error: str = ""


class ManifestReader:
    """The pods in ``path``, a directory or one file.

    Editors save a file in steps, so its pods stay while it is invalid, and for one more scan after it is gone or empty.
    """

    def __init__(self, path: Path, node: str, find_reference: FindReference) -> None:
        self._path = path
        self.node = node
        self._find_reference = find_reference
        self._files: dict[Path, _ManifestFile] = {}

    def read(self) -> ManifestScan:
        """Scan the manifests and return their pods and errors. Blocking."""
        errors = set()
        try:
            self._scan_files()
        except OSError as failure:
            errors.add(f"{self._path}: {failure.strerror}")
        by_name: dict[tuple[str, str], Object] = {}
        for path, file in sorted(self._files.items(), key=lambda pair: (pair[1].text is None, pair[0])):
            if file.error:
                errors.add(f"{path}: {file.error}")
            for pod in file.pods:
                meta = pod["metadata"]
                if by_name.setdefault((meta["namespace"], meta["name"]), pod) is not pod and file.text is not None:
                    errors.add(f"{path}: an earlier manifest has the pod {meta['namespace']}/{meta['name']} too")
        return ManifestScan({pod["metadata"]["uid"]: pod for pod in by_name.values()}, frozenset(errors))

    def _scan_files(self) -> None:
        listed = filter(_is_manifest, self._path.iterdir()) if self._path.is_dir() else (self._path,)
        files = {path: file for path in listed if (file := self._read_file(path)) is not None}
        for path, previous in self._files.items():
            if path not in files and previous.text is not None:
                files[path] = _ManifestFile(None, previous.pods)
        self._files = files

    def _read_file(self, path: Path) -> _ManifestFile | None:
        previous = self._files.get(path, _ManifestFile())
        try:
            if not path.is_file():
                return None
            with path.open("rb") as file:
                text = file.read(MAX_FILE_BYTES + 1)
        except FileNotFoundError:
            return None
        except OSError as failure:
            return _ManifestFile(b"", previous.pods, str(failure.strerror))
        if not text:
            return None
        if text == previous.text:
            return previous
        try:
            return _ManifestFile(text, tuple(self._build_pod(document) for document in _parse_documents(text)))
        except ValueError as failure:
            return _ManifestFile(text, previous.pods, str(failure))
        except Exception as error:
            return _ManifestFile(text, previous.pods, log_contained_exception(f"the manifest {path}", error))

    def _build_pod(self, document: Any) -> Object:
        """The pod that a document stands for on this node. Raises ``ValueError``."""
        if not isinstance(document, dict) or (document.get("apiVersion"), document.get("kind")) != ("v1", "Pod"):
            raise ValueError("expected an object with apiVersion v1 and kind Pod")
        checked = check_and_prune(document, load_schema().type("", "v1", "Pod"))
        if checked.errors or checked.unknown:
            raise ValueError([*checked.errors, *checked.unknown][0])
        pod, pod_rules = _bind_to_node(checked.obj, self.node), find_rules("", "Pod")
        pod_rules.default(pod)
        pod_rules.prepare_create(pod)
        if errors := pod_rules.validate(pod):
            raise ValueError(str(errors[0]))
        if resource := self._find_reference(pod):
            raise ValueError(f"static pods may not reference {resource}")
        # The uid hashes the parsed manifest without defaults, so neither a comment nor a new default restarts the pod.
        text = msgspec.json.encode([self.node, document], order="sorted")
        uid = pod["metadata"]["uid"] = hashlib.sha256(text).hexdigest()[:STATIC_UID_DIGITS]
        pod["metadata"]["annotations"] |= {CONFIG_HASH: uid, CONFIG_SOURCE: "file"}
        decode_pod(*encode(pod).parts())  # A pod that the kubelet cannot read must fail here, where its file is known.
        return pod


def _is_manifest(path: Path) -> bool:
    return path.suffix.lower() in SUFFIXES and not path.name.startswith((".", "#")) and not path.name.endswith("~")


def _parse_documents(text: bytes) -> Iterator[Any]:
    """The documents in a manifest file, with each ``List`` replaced by its items. Raises ``ValueError``."""
    if len(text) > MAX_FILE_BYTES:
        raise ValueError(f"expected at most {MAX_FILE_BYTES} bytes")
    try:
        documents = [document for document in parse_documents(decode_text(text)) if document is not None]
    except FileSyntaxError as failure:
        raise ValueError(f"neither YAML nor JSON: {failure}") from failure
    for document in documents:
        if (
            isinstance(document, dict)
            and document.get("kind") in ("List", "PodList")
            and isinstance(document.get("items"), list)
        ):
            for item in document["items"]:
                yield {"apiVersion": "v1", "kind": "Pod", **item} if isinstance(item, dict) else item
        else:
            yield document


def _bind_to_node(manifest: Object, node: str) -> Object:
    """A copy of the pod for this node, without server-set fields such as those that ``kubectl get -o yaml`` prints."""
    manifest = msgspec.json.decode(msgspec.json.encode(manifest))
    meta, spec = manifest.get("metadata") or {}, manifest.get("spec") or {}
    if not meta.get("name"):
        raise ValueError("metadata.name: Required value")
    metadata = {
        "name": f"{meta['name']}-{node}",
        "namespace": meta.get("namespace") or "default",
        "annotations": meta.get("annotations") or {},
        **({"labels": meta["labels"]} if meta.get("labels") else {}),
    }
    spec["nodeName"] = node
    spec["tolerations"] = [
        *(toleration for toleration in spec.get("tolerations") or () if toleration != NO_EXECUTE_TOLERATION),
        dict(NO_EXECUTE_TOLERATION),
    ]
    if spec.get("priorityClassName") in PRIORITIES:
        spec.setdefault("priority", PRIORITIES[spec["priorityClassName"]])
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
