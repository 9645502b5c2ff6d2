"""Decides which arguments, variables and volumes of the container the command gets.

The manifest describes an image, but the command runs on the user's machine. The manifest must therefore choose neither
the code that runs nor the cluster.
"""

import os
import re
from collections.abc import Sequence
from pathlib import Path

from orchestrator.apimachinery.encoded import Object

WITHHELD_VARIABLE = re.compile(
    r"PATH|HOME|LD_.*|GCONV_PATH|BASH_ENV|BASH_FUNC_.*|PYTHON(PATH|HOME|USERBASE)|NODE_(PATH|OPTIONS)|PERL5(LIB|OPT)"
    r"|RUBY(LIB|OPT)|CLASSPATH|JAVA_HOME|(JAVA_TOOL|JDK_JAVA|_JAVA)_OPTIONS|(?i:(https?|all|no)_proxy)|HELM_KUBE.*"
    r"|KUBE_?CONFIG(_PATH)?|KUBECACHEDIR|(PYKUBE_)?KUBERNETES_(SERVICE_HOST|(SERVICE_)?PORT.*|MASTER|AUTH_.*|CERTS_.*)"
)
WITHHELD_OPTIONS = {"kubeconfig", "kube-config", "master"}
SHELL = re.compile(r"(.*/)?(ba|da|a|z)?sh")
INTERPRETER = re.compile(rf"{SHELL.pattern}|(.*/)?(python[\d.]*|java|node|npm|ruby|dotnet|kopf|tini|dumb-init)")
PROGRAM_FILE = re.compile(r"[^-].*\.(py|[cm]?js|jar|sh|rb|dll)")
GENERATED_VOLUMES = ("configMap", "secret", "downwardAPI", "projected")
EMPTY_VOLUMES = ("emptyDir", "persistentVolumeClaim", "ephemeral")
SYSTEM_PATHS = (
    *("/bin", "/sbin", "/lib", "/lib64", "/usr/bin", "/usr/lib", "/usr/lib64", "/usr/local/lib"),
    *("/proc", "/sys", "/dev", "/etc/ld.so.preload", "/etc/ld.so.cache"),
)


def choose_arguments(container: Object, command: Sequence[str]) -> tuple[list[str], list[str]]:
    """The container's arguments that are appended to ``command``, and those that are left out."""
    entrypoint, arguments = (list(map(str, container.get(field) or ())) for field in ("command", "args"))
    is_interpreted = bool(entrypoint and INTERPRETER.fullmatch(entrypoint[0]))
    if not is_interpreted:
        arguments = entrypoint[1:] + arguments
    if not arguments or _is_shell_text(entrypoint) or _is_shell_text(command):
        return [], arguments
    is_subcommand = len(command) == 1 and "/" not in arguments[0] and not INTERPRETER.fullmatch(arguments[0])
    names_program = (is_interpreted and len(entrypoint) == 1) or any(map(PROGRAM_FILE.fullmatch, arguments))
    if names_program or not (arguments[0].startswith("-") or is_subcommand):
        return [], arguments
    return _split_options(arguments, WITHHELD_OPTIONS | set(map(_read_option_name, command)))


def _is_shell_text(command: Sequence[str]) -> bool:
    return len(command) > 1 and bool(SHELL.fullmatch(command[0])) and command[1].startswith("-") and "c" in command[1]


def _read_option_name(word: str) -> str:
    return word.lstrip("-").partition("=")[0] if word.startswith("-") else ""


def _split_options(arguments: list[str], excluded_names: set[str]) -> tuple[list[str], list[str]]:
    kept: list[str] = []
    excluded: list[str] = []
    awaits_value = False
    for word in arguments:
        name = _read_option_name(word)
        is_excluded = name in excluded_names if name else awaits_value
        awaits_value = is_excluded and bool(name) and "=" not in word
        (excluded if is_excluded else kept).append(word)
    return kept, excluded


def explain_withheld_mount(mount: Object, spec: Object, used_paths: Sequence[str]) -> str:
    """Why the command does not get a volume mount of the pod ``spec``; "" if it does."""
    volume: Object = next((entry for entry in spec.get("volumes") or () if entry["name"] == mount["name"]), {})
    kind = next((field for field in volume if field != "name" and volume[field] is not None), "emptyDir")
    if kind not in (*GENERATED_VOLUMES, *EMPTY_VOLUMES):
        return f"it is a volume of the type {kind}"
    target = Path("/", mount["mountPath"]).resolve()
    system_paths = [Path(path).resolve() for path in SYSTEM_PATHS]
    if str(target) in used_paths or any(path.is_relative_to(target) for path in system_paths):
        return "it would hide files that the command needs"
    user_paths = [
        Path(path).resolve() for path in (*os.get_exec_path(), os.path.expanduser("~/.kube")) if os.path.isabs(path)
    ]
    if any(map(target.is_relative_to, (*system_paths, *user_paths))):
        return "it would replace programs or configuration of this machine"
    return ""
