"""Reads the manifests of a node's static pods, and gives them the defaults and the validation of the API server."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from orchestrator.api import yamltext
from orchestrator.api.check import check
from orchestrator.api.jsontext import TextError
from orchestrator.api.rules import rules
from orchestrator.api.schema import schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.pod import CONFIG_HASH, CONFIG_SOURCE
from orchestrator.kubelet.settings import CRITICAL_PRIORITY

SUFFIXES = ("", ".yaml", ".yml", ".json", ".manifest")
"""The suffixes of manifest files. Other files, such as the backup ``web.yaml.bak``, are ignored."""
MAX_FILE_BYTES = 3 * 1024**2
"""The maximum size of a manifest file, which equals the API server's limit for one request."""
UID_DIGITS = 32
PRIORITIES = {"system-cluster-critical": CRITICAL_PRIORITY, "system-node-critical": CRITICAL_PRIORITY + 1000}
"""The priority classes that are known without an API server."""
STAYS = {"operator": "Exists", "effect": "NoExecute"}
"""The toleration that every static pod gets, because evicting its mirror pod for a taint would have no effect."""

FindReference = Callable[[Object], str]
"""The first resource of the API that a pod refers to; "" if there is none."""


class Found(NamedTuple):
    """``pods`` by uid, and a sentence for each problem."""

    pods: dict[str, Object]
    problems: frozenset[str]


class _File(NamedTuple):
    """The state of one manifest file.

    ``pods`` come from its last valid text. ``text`` is None if the file was missing at the last scan.
    """

    text: bytes | None = None
    pods: tuple[Object, ...] = ()
    problem: str = ""


class Manifests:
    """The pods in ``path``, a directory or one file.

    Editors save a file in steps, so its pods stay while it is invalid, and for one more scan after it is gone or empty.
    """

    def __init__(self, path: Path, node: str, find_reference: FindReference) -> None:
        self._path = path
        self._node = node
        self._find_reference = find_reference
        self._files: dict[Path, _File] = {}

    def read(self) -> Found:
        """Blocking."""
        problems = set()
        try:
            self._look()
        except OSError as failure:
            problems.add(f"{self._path}: {failure.strerror}")
        named: dict[tuple[str, str], Object] = {}
        for path, file in sorted(self._files.items(), key=lambda pair: (pair[1].text is None, pair[0])):
            if file.problem:
                problems.add(f"{path}: {file.problem}")
            for pod in file.pods:
                meta = pod["metadata"]
                if named.setdefault((meta["namespace"], meta["name"]), pod) is not pod and file.text is not None:
                    problems.add(f"{path}: an earlier manifest has the pod {meta['namespace']}/{meta['name']} too")
        return Found({pod["metadata"]["uid"]: pod for pod in named.values()}, frozenset(problems))

    def _look(self) -> None:
        listed = filter(_is_manifest, self._path.iterdir()) if self._path.is_dir() else (self._path,)
        files = {path: file for path in listed if (file := self._file(path)) is not None}
        for path, held in self._files.items():
            if path not in files and held.text is not None:
                files[path] = _File(None, held.pods)
        self._files = files

    def _file(self, path: Path) -> _File | None:
        held = self._files.get(path, _File())
        try:
            if not path.is_file():
                return None
            with path.open("rb") as file:
                text = file.read(MAX_FILE_BYTES + 1)
        except FileNotFoundError:
            return None
        except OSError as failure:
            return _File(b"", held.pods, str(failure.strerror))
        if not text:
            return None
        if text == held.text:
            return held
        try:
            return _File(text, tuple(self._pod(one) for one in _documents(text)))
        except ValueError as failure:
            return _File(text, held.pods, str(failure))

    def _pod(self, document: Any) -> Object:
        """The pod that a document stands for on this node. Raises ``ValueError``."""
        if not isinstance(document, dict) or (document.get("apiVersion"), document.get("kind")) != ("v1", "Pod"):
            raise ValueError("expected an object with apiVersion v1 and kind Pod")
        checked = check(document, schema().type("", "v1", "Pod"))
        if checked.errors or checked.unknown:
            raise ValueError([*checked.errors, *checked.unknown][0])
        pod, its = _on_node(checked.obj, self._node), rules("", "Pod")
        its.default(pod)
        its.prepare_create(pod)
        if errors := its.validate(pod):
            raise ValueError(str(errors[0]))
        if resource := self._find_reference(pod):
            raise ValueError(f"static pods may not reference {resource}")
        # The uid hashes the parsed manifest without defaults, so neither a comment nor a new default restarts the pod.
        text = msgspec.json.encode([self._node, document], order="sorted")
        uid = pod["metadata"]["uid"] = hashlib.sha256(text).hexdigest()[:UID_DIGITS]
        pod["metadata"]["annotations"] |= {CONFIG_HASH: uid, CONFIG_SOURCE: "file"}
        return pod


def is_static_uid(uid: str) -> bool:
    """Whether this is the uid of a static pod. The uids that the API server assigns contain hyphens."""
    return len(uid) == UID_DIGITS and uid.isalnum()


def _is_manifest(path: Path) -> bool:
    return path.suffix.lower() in SUFFIXES and not path.name.startswith((".", "#")) and not path.name.endswith("~")


def _documents(text: bytes) -> Iterator[Any]:
    """The documents in a manifest file, with each ``List`` replaced by its items. Raises ``ValueError``."""
    if len(text) > MAX_FILE_BYTES:
        raise ValueError(f"expected at most {MAX_FILE_BYTES} bytes")
    try:
        documents = list(yamltext.documents(text))
    except TextError as failure:
        raise ValueError(f"neither YAML nor JSON: {failure}") from failure
    for one in documents:
        if isinstance(one, dict) and one.get("kind") in ("List", "PodList") and isinstance(one.get("items"), list):
            for item in one["items"]:
                yield {"apiVersion": "v1", "kind": "Pod", **item} if isinstance(item, dict) else item
        else:
            yield one


def _on_node(given: Object, node: str) -> Object:
    """A copy of the pod for this node, without server-set fields such as those that ``kubectl get -o yaml`` prints."""
    given = msgspec.json.decode(msgspec.json.encode(given))
    meta, spec = given.get("metadata") or {}, given.get("spec") or {}
    if not meta.get("name"):
        raise ValueError("metadata.name: Required value")
    metadata = {
        "name": f"{meta['name']}-{node}",
        "namespace": meta.get("namespace") or "default",
        "annotations": meta.get("annotations") or {},
        **({"labels": meta["labels"]} if meta.get("labels") else {}),
    }
    spec["nodeName"] = node
    spec["tolerations"] = [*(one for one in spec.get("tolerations") or () if one != STAYS), dict(STAYS)]
    if spec.get("priorityClassName") in PRIORITIES:
        spec.setdefault("priority", PRIORITIES[spec["priorityClassName"]])
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
