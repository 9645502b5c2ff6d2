"""Reads a ``KubeSchedulerConfiguration`` (kubescheduler.config.k8s.io/v1) strictly. Does not import numpy.

Accepted without effect, because nothing here corresponds to them: ``parallelism``, ``percentageOfNodesToScore`` (every
node is scored), ``leaderElection``, ``clientConnection``, profiling. Extenders are refused: a plugin is a Python class.
"""

import re
from collections.abc import Mapping
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.errors import ConfigurationError
from orchestrator.scheduler.profiles.installed_plugins import PluginLoaders, find_installed_plugins
from orchestrator.scheduler.profiles.plugin_args import ARGS_BY_PLUGIN, PluginArgs
from orchestrator.scheduler.profiles.plugin_points import POINTS_BY_PLUGIN, EnabledPlugins, Plugins, resolve_plugins
from orchestrator.scheduler.shape import DEFAULT_SCHEDULER

API_VERSION = "kubescheduler.config.k8s.io/v1"
KIND = "KubeSchedulerConfiguration"


class _PluginConfig(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    name: str
    args: Object = {}


class _ProfileDocument(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    scheduler_name: str | None = None
    percentage_of_nodes_to_score: int | None = None
    plugins: Plugins = Plugins()
    plugin_config: tuple[_PluginConfig, ...] = ()


class _ConfigurationDocument(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    api_version: str = ""
    kind: str = ""
    parallelism: int = 16
    leader_election: Object = {}
    client_connection: Object = {}
    enable_profiling: bool = True
    enable_contention_profiling: bool = True
    percentage_of_nodes_to_score: int | None = None
    pod_initial_backoff_seconds: int = 1
    pod_max_backoff_seconds: int = 10
    profiles: tuple[_ProfileDocument, ...] = (_ProfileDocument(),)
    extenders: tuple[Any, ...] = ()
    delay_cache_until_active: bool = False


class ProfileConfiguration(msgspec.Struct, frozen=True):
    """The plugins of one ``schedulerName``, and their arguments."""

    scheduler: str
    plugins: Plugins = Plugins()
    args: Mapping[str, PluginArgs] = {}
    """Arguments of all built-in plugins, by name, defaults included."""
    user_args: Mapping[str, Object] = {}
    """Arguments of installed plugins, by name: the keyword arguments for their class."""

    def chosen(self, offers: Mapping[str, frozenset[str]]) -> EnabledPlugins:
        """The plugins at each extension point. ``offers``: the points that each installed plugin implements."""
        return resolve_plugins(self.plugins, offers)


class SchedulerConfiguration(msgspec.Struct, frozen=True):
    profiles: tuple[ProfileConfiguration, ...]
    backoff_seconds: float = 1.0
    """The first backoff of a pod that found no node. It doubles with each failed attempt."""
    backoff_max_seconds: float = 10.0
    offers: PluginLoaders = {}
    document: Object = {}
    """The document from which this was read."""


def default_configuration(offers: PluginLoaders | None = None) -> SchedulerConfiguration:
    """The default profile with all installed plugins."""
    return read({"apiVersion": API_VERSION, "kind": KIND}, offers)


def read(document: Object, offers: PluginLoaders | None = None) -> SchedulerConfiguration:
    """Parse and validate a ``KubeSchedulerConfiguration``.

    ``offers`` are the available user plugins; None means the installed ones. Raises ``ConfigurationError``, which names
    the field.
    """
    offers = find_installed_plugins() if offers is None else offers
    parsed = _convert_strictly(document, _ConfigurationDocument, "")
    if (parsed.api_version, parsed.kind) != (API_VERSION, KIND):
        actual = f"{parsed.api_version or 'no apiVersion'}, {parsed.kind or 'no kind'}"
        raise ConfigurationError("kind", f"expected {API_VERSION}, {KIND}, found {actual}")
    if parsed.extenders:
        raise ConfigurationError("extenders", "not supported: expected none; a filter or score is a Python class here")
    _validate_numbers(parsed)
    profiles = tuple(_parse_profile(parsed, index, offers) for index in range(len(parsed.profiles)))
    names = [profile.scheduler for profile in profiles]
    for index, name in enumerate(names):
        if name in names[:index]:
            raise ConfigurationError(f"profiles[{index}].schedulerName", f"duplicate value: {name!r}")
    initial_backoff, max_backoff = float(parsed.pod_initial_backoff_seconds), float(parsed.pod_max_backoff_seconds)
    return SchedulerConfiguration(profiles, initial_backoff, max_backoff, offers, document)


def _validate_numbers(document: _ConfigurationDocument) -> None:
    percentages = {"percentageOfNodesToScore": document.percentage_of_nodes_to_score}
    for index, profile in enumerate(document.profiles):
        percentages[f"profiles[{index}].percentageOfNodesToScore"] = profile.percentage_of_nodes_to_score
    for field, percentage in percentages.items():
        if percentage is not None and not 0 <= percentage <= 100:
            raise ConfigurationError(field, f"not in valid range [0-100]: {percentage}")
    if document.parallelism <= 0:
        raise ConfigurationError("parallelism", f"should be an integer value greater than zero: {document.parallelism}")
    if document.pod_initial_backoff_seconds <= 0:
        raise ConfigurationError(
            "podInitialBackoffSeconds", f"must be greater than 0: {document.pod_initial_backoff_seconds}"
        )
    if document.pod_max_backoff_seconds < document.pod_initial_backoff_seconds:
        text = f"must be greater than or equal to PodInitialBackoffSeconds: {document.pod_max_backoff_seconds}"
        raise ConfigurationError("podMaxBackoffSeconds", text)
    if not document.profiles:
        raise ConfigurationError("profiles", "expected at least one")


def _parse_profile(document: _ConfigurationDocument, index: int, offers: PluginLoaders) -> ProfileConfiguration:
    profile, path = document.profiles[index], f"profiles[{index}]"
    name = profile.scheduler_name
    if name is None and len(document.profiles) == 1:
        name = DEFAULT_SCHEDULER
    if not name:
        raise ConfigurationError(f"{path}.schedulerName", "required when there are several profiles")
    profile.plugins.check(f"{path}.plugins", frozenset(offers))
    args = {name: kind() for name, kind in ARGS_BY_PLUGIN.items()}
    user_args: dict[str, Object] = {}
    configured: set[str] = set()
    for number, item in enumerate(profile.plugin_config):
        item_path = f"{path}.pluginConfig[{number}]"
        if item.name in configured:
            raise ConfigurationError(item_path, f"duplicate value: {item.name!r}")
        configured.add(item.name)
        if item.name in ARGS_BY_PLUGIN:
            args[item.name] = _parse_plugin_args(item, item_path)
        elif item.name in offers:
            user_args[item.name] = item.args
        elif item.name in POINTS_BY_PLUGIN:
            raise ConfigurationError(f"{item_path}.args", f"expected none: {item.name} takes no arguments")
        else:
            known = ", ".join(sorted([*ARGS_BY_PLUGIN, *offers]))
            raise ConfigurationError(f"{item_path}.name", f"expected one of {known}, found {item.name!r}")
    return ProfileConfiguration(name, profile.plugins, args, user_args)


def _parse_plugin_args(item: _PluginConfig, path: str) -> PluginArgs:
    kind = f"{item.name}Args"
    args = _convert_strictly(item.args, ARGS_BY_PLUGIN[item.name], f"{path}.args")
    if (args.kind or kind) != kind:
        raise ConfigurationError(f"{path}.args.kind", f"expected {kind}, found {args.kind}")
    for field, message in args.problems():
        raise ConfigurationError(f"{path}.args.{field}", message)
    return args


_ERROR_PATH = re.compile(r" - at `\$\.?(.*)`$")


def _convert_strictly[T](document: Object, kind: type[T], path: str) -> T:
    try:
        return msgspec.convert(document, kind)
    except msgspec.ValidationError as error:
        text = str(error)
        path_match = _ERROR_PATH.search(text)
        sub_path = path_match.group(1) if path_match else ""
        field = f"{path}{'.' if path and sub_path and not sub_path.startswith('[') else ''}{sub_path}" or "document"
        raise ConfigurationError(field, _ERROR_PATH.sub("", text).replace("`", "'")) from error
