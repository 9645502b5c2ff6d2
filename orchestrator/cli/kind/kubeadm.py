"""Translates the patches of kubeadm's configuration, which Podium has not, setting by setting."""

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from orchestrator.apiserver.flags import FLAGS
from orchestrator.cli.kind.plan import ClusterPlan, NodePlan
from orchestrator.cli.kind.schema import Configuration, JsonPatch, Node, format_scalar, load_first_document
from orchestrator.cli.kind.tuning import add_feature_gates, explain_tuning
from orchestrator.cluster.kubelet_settings import SETTING_PARSERS
from orchestrator.kubelet.settings import PathMapping
from orchestrator.kubelet.volumes.mapped_paths import find_mapping, map_node_path

Document = dict[str, Any]
SUBJECT = "kubeadmConfigPatches"
OBSOLETE_VERSIONS = tuple(f"kubeadm.k8s.io/{version}" for version in ("v1alpha2", "v1alpha3", "v1beta1", "v1beta2"))
LIST_FLAGS = ("runtime-config", "enable-admission-plugins", "disable-admission-plugins")
DEFAULT_KEY_FILES = {
    "service-account-key-file": "/etc/kubernetes/pki/sa.pub",
    "service-account-signing-key-file": "/etc/kubernetes/pki/sa.key",
}
"""kubeadm creates these files unless they are mounted. Podium's own key takes the place of the created files."""
KUBELET_MAPPING_FLAGS = {
    "system-reserved": "systemReserved",
    "kube-reserved": "kubeReserved",
    "eviction-hard": "evictionHard",
}


def translate_patches(plan: ClusterPlan, configuration: Configuration, nodes: Sequence[Node]) -> None:
    """``nodes`` has the order of ``plan.nodes``. As with kubeadm, the first node configures the cluster."""
    common = list(_read_patches(plan, configuration))
    for index, (node, node_plan) in enumerate(zip(nodes, plan.nodes, strict=True)):
        own_kind, other_kind = (
            ("JoinConfiguration", "InitConfiguration") if index else ("InitConfiguration", "JoinConfiguration")
        )
        own_patches = list(_read_patches(plan, node))
        for kind, patch in (*common, *own_patches):
            if kind == own_kind:
                translate_registration(plan, node_plan, patch, is_alone=len(nodes) == 1)
            elif kind == other_kind or (index and kind in ("ClusterConfiguration", "KubeletConfiguration")):
                if (kind, patch) in own_patches:
                    plan.note(f"{SUBJECT} {kind}", f"as with kind, the patch has no effect on {node_plan.name}")
            elif kind == "ClusterConfiguration":
                translate_cluster(plan, patch)
            elif kind == "KubeletConfiguration":
                translate_kubelets(plan, patch)
            else:
                dismiss_settings(plan, kind, patch)


def _read_patches(plan: ClusterPlan, owner: Configuration | Node) -> Iterator[tuple[str, Document]]:
    """The kind and the other fields of each patch."""
    patches: list[str | JsonPatch] = [*owner.kubeadm_config_patches, *owner.json_patches]
    for patch in patches:
        try:
            documents = [load_first_document(patch)] if isinstance(patch, str) else list(_convert_json_patch(patch))
        except ValueError as error:
            plan.refuse(SUBJECT, str(error), "correct the patch")
            continue
        for document in filter(None, documents):
            if not isinstance(document, dict) or not isinstance(document.get("kind"), str):
                plan.refuse(SUBJECT, "the patch names no kind", "add a line such as `kind: ClusterConfiguration`")
            elif document.get("apiVersion") in OBSOLETE_VERSIONS:
                plan.note(SUBJECT, f"as with kind, a patch for {document['apiVersion']} does not apply to this version")
            else:
                identity = ("kind", "apiVersion", "metadata")
                yield document["kind"], {key: value for key, value in document.items() if key not in identity}


def _convert_json_patch(patch: JsonPatch) -> Iterator[Document]:
    """A merge patch for each operation. Raises ``ValueError``."""
    operations = load_first_document(patch.patch)
    for operation in operations if isinstance(operations, list) else [operations]:
        if not isinstance(operation, dict) or operation.get("op") not in ("add", "replace"):
            raise ValueError(f"expected only the JSON operations add and replace, found {operation!r}")
        value = operation.get("value")
        for step in reversed(str(operation.get("path")).split("/")[1:]):
            value = [value] if step == "-" else {step.replace("~1", "/").replace("~0", "~"): value}
        if not isinstance(value, dict):
            raise ValueError(f"expected the path of a field, found {operation.get('path')!r}")
        yield value | {"kind": patch.kind, "apiVersion": f"{patch.group}/{patch.version}"}


def dismiss_settings(plan: ClusterPlan, subject: str, value: Any) -> None:
    """Note or refuse each setting in ``value``."""
    name = subject.rpartition(".")[2]
    if reason := explain_tuning(subject):
        plan.note(f"{SUBJECT} {subject}", f"no effect, because {reason}")
    elif isinstance(value, dict) or name.endswith("xtraArgs"):
        for key, item in read_mapping(plan, subject, value).items():
            dismiss_settings(plan, f"{subject}.{key}", item)
    elif value is not None:
        plan.refuse(f"{SUBJECT} {subject}", "Podium has no such setting", "remove it, or use kind's own node image")


def read_mapping(plan: ClusterPlan, subject: str, value: Any) -> Document:
    """A copy of a mapping. Since kubeadm's v1beta4, arguments are a list of names and values instead."""
    if isinstance(value, list) and all(isinstance(item, dict) and "name" in item for item in value):
        mapping: Document = {}
        for name, item in ((str(entry["name"]), entry.get("value")) for entry in value):
            is_repeated = name in mapping and name in FLAGS and FLAGS[name].repeats
            mapping[name] = f"{mapping[name]},{item}" if is_repeated else item
        return mapping
    if value is not None and not isinstance(value, dict):
        plan.refuse(f"{SUBJECT} {subject}", f"expected a mapping, found {value!r}", "correct the patch")
        return {}
    return {str(key): item for key, item in (value or {}).items()}


def _split_pairs(text: Any, separator: str = "=") -> dict[str, str]:
    pairs = (item.strip().partition(separator) for item in format_scalar(text).split(",") if item.strip())
    return {key: value for key, _, value in pairs}


def translate_registration(plan: ClusterPlan, node: NodePlan, patch: Document, *, is_alone: bool) -> None:
    dismiss_settings(
        plan, "InitConfiguration", {key: value for key, value in patch.items() if key != "nodeRegistration"}
    )
    registration = read_mapping(plan, "nodeRegistration", patch.get("nodeRegistration"))
    if (taints := registration.pop("taints", None)) is not None:
        if is_alone and isinstance(taints, list):  # kind removes this taint from the only node.
            taints = [taint for taint in taints if "node-role.kubernetes.io/control-plane" not in str(taint)]
        node.kubelet["registerWithTaints"] = taints
    subject = "nodeRegistration.kubeletExtraArgs"
    for flag, value in read_mapping(plan, subject, registration.pop("kubeletExtraArgs", None)).items():
        if flag == "node-labels":
            node.labels |= _split_pairs(value)
        elif flag == "register-with-taints":
            node.kubelet["registerWithTaints"] = [*node.kubelet.get("registerWithTaints", ()), *_parse_taints(value)]
        elif flag == "max-pods":
            node.kubelet["maxPods"] = int(value) if str(value).isdecimal() else value
        elif flag == "seccomp-default" and format_scalar(value) in ("true", "false"):
            node.kubelet["seccompDefault"] = format_scalar(value) == "true"
        elif flag == "allowed-unsafe-sysctls":
            node.kubelet["allowedUnsafeSysctls"] = list(_split_pairs(value))
        elif flag == "feature-gates":
            add_feature_gates(plan, format_scalar(value))
        elif flag in KUBELET_MAPPING_FLAGS:
            node.kubelet[KUBELET_MAPPING_FLAGS[flag]] = _split_pairs(value, "<" if flag == "eviction-hard" else "=")
        else:
            dismiss_settings(plan, f"{subject}.{flag}", value)
    dismiss_settings(plan, "nodeRegistration", registration)


def _parse_taints(text: Any) -> Iterator[Document]:
    for taint in filter(None, format_scalar(text).split(",")):
        pair, _, effect = taint.strip().partition(":")
        key, _, value = pair.partition("=")
        yield {"key": key, "effect": effect} | ({"value": value} if value else {})


def translate_kubelets(plan: ClusterPlan, patch: Document) -> None:
    for key, value in patch.items():
        if key == "featureGates":
            for gate, is_on in read_mapping(plan, key, value).items():
                add_feature_gates(plan, f"{gate}={format_scalar(is_on)}")
        elif key in SETTING_PARSERS and key != "staticPodPath":
            for node in plan.nodes:
                node.kubelet[key] = value
        elif (key, value) != ("readOnlyPort", 0):  # Podium's kubelets have no such port.
            dismiss_settings(plan, f"KubeletConfiguration.{key}", value)


def translate_cluster(plan: ClusterPlan, patch: Document) -> None:
    for key, value in patch.items():
        if key not in ("apiServer", "networking", "controllerManager", "scheduler"):
            dismiss_settings(plan, key, value)
            continue
        section = read_mapping(plan, key, value)
        if key == "apiServer":
            _translate_api_server(plan, section)
        elif key == "networking" and "dnsDomain" in section:
            plan.settings["clusterDomain"] = section.pop("dnsDomain")
        elif "extraArgs" in section:
            section["extraArgs"] = read_mapping(plan, f"{key}.extraArgs", section["extraArgs"])
            if gates := section["extraArgs"].pop("feature-gates", ""):
                add_feature_gates(plan, format_scalar(gates))
        dismiss_settings(plan, key, section)


def _translate_api_server(plan: ClusterPlan, section: Document) -> None:
    """Translate the fields that Podium has, and remove them from ``section``."""
    if names := section.pop("certSANs", None):
        plan.settings.setdefault("tlsSAN", []).extend(names if isinstance(names, list) else [names])
    volumes = section.pop("extraVolumes", None)
    mounts = [
        PathMapping(str(volume.get("mountPath")), str(volume.get("hostPath")))
        for volume in (volumes if isinstance(volumes, list) else ())
        if isinstance(volume, dict)
    ]
    defaults = {flag: path for flag, path in DEFAULT_KEY_FILES.items() if flag not in plan.apiserver}
    for flag, value in (defaults | read_mapping(plan, "apiServer.extraArgs", section.pop("extraArgs", None))).items():
        subject, text = f"apiServer.extraArgs.{flag}", format_scalar(value)
        if flag.startswith("oidc-"):
            plan.refuse(
                f"{SUBJECT} apiServer.extraArgs.oidc-*", "Podium lacks these flags", "use authentication-config"
            )
        elif flag not in FLAGS:
            dismiss_settings(plan, subject, text)
        elif flag == "feature-gates":
            add_feature_gates(plan, text)
        elif flag in LIST_FLAGS:
            plan.extend_flag(flag, text)
        elif FLAGS[flag].path and text not in ("", "-"):
            plan.apiserver.pop(flag, None)
            for path in text.split(",") if FLAGS[flag].repeats else [text]:
                _translate_file_flag(plan, flag, map_node_path(mounts, path))
        elif FLAGS[flag].kind is bool and text in ("true", "false"):
            plan.apiserver[flag] = text == "true"
        else:
            plan.apiserver[flag] = int(text) if FLAGS[flag].kind is int and re.fullmatch(r"\d+", text) else text


def _translate_file_flag(plan: ClusterPlan, flag: str, node_path: str) -> None:
    """A path outside the node's mounts is in kind's container, and must not be taken for a path of the machine."""
    mounts, subject = plan.nodes[0].mounts, f"{SUBJECT} apiServer.extraArgs.{flag}"
    path = map_node_path(mounts, node_path) if find_mapping(mounts, node_path) else ""
    is_default_key = flag in DEFAULT_KEY_FILES and node_path in DEFAULT_KEY_FILES.values()
    if is_default_key and not (path and Path(path).exists()):
        return
    if path:
        plan.extend_flag(flag, path)
    elif flag == "audit-log-path":
        plan.apiserver[flag] = "-"
        plan.note(subject, "no extraMounts entry has this path, so the audit log goes to `podium logs --daemon`")
    else:
        plan.refuse(subject, f"the first node has no file {node_path}", "add the file to its extraMounts")
