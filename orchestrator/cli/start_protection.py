"""Refuses a start that would lose a setting on which the cluster's data or its access control depends."""

from pathlib import Path
from typing import Any

from orchestrator.cli import last_start
from orchestrator.cluster.config import ClusterConfig, parse_listen
from orchestrator.cluster.errors import ConfigError
from orchestrator.daemon import datadir


def check_dropped_options(current: last_start.StartOptions, config: ClusterConfig) -> None:
    """Raise ``ConfigError`` if a start with the options ``current`` would drop a protective option of the last one."""
    assert config.data_dir is not None
    data_dir = config.data_dir
    if last_start.are_options_damaged(data_dir):
        remedy = "give all options of the cluster, and --forget-options"
        raise ConfigError(str(data_dir / last_start.FILE), f"the options of the last start are damaged; {remedy}")
    last = last_start.load_absolute_options(data_dir)
    is_member = data_dir in datadir.list_member_directories(data_dir.parent)
    if current and not last and is_member and (data_dir.parent / datadir.FOUNDERS_FILE).exists():
        last = last_start.load_absolute_options(data_dir.parent)
    dropped = last_start.find_dropped_options(last, current)
    if lost := {name: value for name, value in dropped.items() if _loses_protection(name, value, config)}:
        raise ConfigError(
            last_start.format_command_line(lost),
            "the last start had this, and this start would drop it; "
            "add --keep-options to change only the options that you give, or --forget-options to drop it",
        )


def _loses_protection(name: str, value: Any, config: ClusterConfig) -> bool:
    """An option that has moved into the configuration file is not lost.

    The flags of the API server decide who may do what, and which kinds and fields are stored.
    """
    if flag := last_start.APISERVER_FLAGS_BY_OPTION.get(name):
        setting = config.apiserver.get(flag)
        return not setting or (isinstance(value, list) and not _list_keys(value) <= _list_keys(setting))
    match name:
        case "config":
            return True
        case "store":
            return not config.store
        case "manifests":
            return not set(map(Path, value)) <= set(config.manifests)
        case "listen":
            return config.listen is not None and parse_listen(value)[0] != config.listen[0]
    return False


def _list_keys(values: str | list[str]) -> set[str]:
    """The names in values such as ``A,B`` or ``A=true,B=false``."""
    text = values if isinstance(values, str) else ",".join(values)
    return {item.partition("=")[0].strip() for item in text.split(",")}
