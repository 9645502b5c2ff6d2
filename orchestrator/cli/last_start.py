"""The options with which a cluster was last started, so that ``podium up`` without any starts the same cluster."""

import argparse
import json
import os
import re
import shlex
from pathlib import Path
from typing import Any

from orchestrator.cli.clusters.feature_options import FLAGS_BY_OPTION
from orchestrator.cli.hints import format_podium_command
from orchestrator.private_files import write_private_file

FILE = "options.json"
APISERVER_FLAGS_BY_OPTION = FLAGS_BY_OPTION | {
    "enable_admission_plugins": "enable-admission-plugins",
    "disable_admission_plugins": "disable-admission-plugins",
    "token_auth_file": "token-auth-file",
}
"""The options of ``podium up`` that set flags of kube-apiserver."""
OPTIONS = (
    *("nodes", "runtime", "listen", "tls_san", "node_ip", "store", "place", "config", "manifests"),
    *APISERVER_FLAGS_BY_OPTION,
)
PATH_OPTIONS = ("config", "token_auth_file")

StartOptions = dict[str, Any]
"""The values of ``OPTIONS`` that were on a command line."""


def parse_path_argument(text: str) -> Path:
    """The absolute path for an argument. It does not lead through the working directory, which may be deleted."""
    path = Path(text).expanduser().absolute()
    end = max((position + 1 for position, part in enumerate(path.parts) if part == ".."), default=0)
    return Path(*path.parts[:end]).resolve().joinpath(*path.parts[end:]) if end else path


def extract_start_options(options: argparse.Namespace) -> StartOptions:
    values = {name: value for name in OPTIONS if (value := getattr(options, name)) is not None}
    return values | {name: str(parse_path_argument(str(values[name]))) for name in PATH_OPTIONS if name in values}


def save_start_options(data_dir: Path, options: StartOptions) -> None:
    """Store the options. A file in ``data_dir`` gets a relative path, which survives a move."""
    for name in PATH_OPTIONS:
        if name in options and Path(options[name]).is_relative_to(data_dir):
            options = options | {name: str(Path(options[name]).relative_to(data_dir))}
    if options != load_start_options(data_dir) or not (data_dir / FILE).exists() or are_options_damaged(data_dir):
        write_private_file(data_dir / FILE, json.dumps(options).encode())


def load_start_options(data_dir: Path) -> StartOptions:
    """Load the options of the last start. They are empty for a new cluster, and for a cluster that an earlier release
    has started."""
    try:
        stored = json.loads((data_dir / FILE).read_bytes())
    except OSError, ValueError:
        return {}
    options = {name: stored[name] for name in OPTIONS if name in stored} if isinstance(stored, dict) else {}
    if isinstance(options.get("place"), str):  # Releases up to 0.7.0 accepted "door" for the HTTP server.
        options["place"] = re.sub(r"\bdoor=", "http-server=", options["place"])
    return options


def load_absolute_options(data_dir: Path) -> StartOptions:
    """Like ``load_start_options``, with absolute paths also for the files in ``data_dir``."""
    options = load_start_options(data_dir)
    return options | {name: str(data_dir.absolute() / options[name]) for name in PATH_OPTIONS if name in options}


def explain_missing_files(data_dir: Path) -> tuple[str, str] | None:
    """The problem and its remedy if a file among the options of the last start is gone."""
    last = load_absolute_options(data_dir)
    missing = {name: last[name] for name in PATH_OPTIONS if name in last and not os.path.lexists(last[name])}
    if gone := [path for path in last.get("manifests", ()) if not os.path.lexists(path)]:
        missing["manifests"] = gone
    if not missing:
        return None
    remaining = format_command_line(find_dropped_options(last, missing))
    command = f"{format_podium_command('up --detach --forget-options', data_dir)} {remaining}".rstrip()
    return (
        f"the last start had {format_command_line(missing)}, which no longer exists",
        f"restore it, or start without it and its settings: `{command}`",
    )


def merge_start_options(last: StartOptions, changes: StartOptions) -> StartOptions:
    """An option of ``changes`` replaces that of ``last``. An option that can be repeated adds its values."""
    added = {
        name: [*(item for item in last.get(name, ()) if item not in values), *values]
        for name, values in changes.items()
        if isinstance(values, list)
    }
    return last | changes | added


def find_dropped_options(last: StartOptions, current: StartOptions) -> StartOptions:
    """The options of ``last`` that ``current`` lacks, and the missing values of options that can be repeated."""
    dropped = {
        name: [item for item in value if item not in current.get(name, ())] if isinstance(value, list) else value
        for name, value in last.items()
        if name not in current or isinstance(value, list)
    }
    return {name: value for name, value in dropped.items() if value != []}


def are_options_damaged(data_dir: Path) -> bool:
    try:
        return not isinstance(json.loads((data_dir / FILE).read_bytes()), dict)
    except OSError:
        return False
    except ValueError:
        return True


def apply_last_options(options: argparse.Namespace, last: StartOptions, data_dir: Path) -> argparse.Namespace:
    paths = {"data_dir": data_dir, "config": data_dir / last["config"] if "config" in last else None}
    if "token_auth_file" in last:
        last = last | {"token_auth_file": str(data_dir / last["token_auth_file"])}
    return argparse.Namespace(**vars(options) | last | paths)


def format_command_line(options: StartOptions) -> str:
    return shlex.join(list_arguments(options))


def list_arguments(options: StartOptions) -> list[str]:
    return [
        argument
        for name, value in options.items()
        for item in (value if isinstance(value, list) else [value])
        for argument in (f"--{name.replace('_', '-')}", str(item))
    ]
