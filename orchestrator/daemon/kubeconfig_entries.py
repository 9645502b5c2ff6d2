"""Finds, adds, updates and removes the entries of one cluster in a kubeconfig that the user may have edited.

Names do not identify a cluster's entries, because users rename entries and several clusters want the name ``podium``.
The certificates identify them, and so does an extension with the data directory, which a merge adds. The extension
tells apart two clusters that were restored from one backup, and finds the entries of a directory that was deleted.
"""

import base64
import copy
import os
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.pki.inspection import is_issued_by, read_subject

Object = dict[str, Any]
CERTIFICATE, AUTHORITY = "client-certificate-data", "certificate-authority-data"
OWNER_EXTENSION = "podium.dev/owner"
SECTIONS = {"clusters": "cluster", "users": "user", "contexts": "context"}
"""The lists of a kubeconfig, each with the field that holds the settings of an entry."""


class EntryNames(NamedTuple):
    clusters: list[str]
    users: list[str]
    contexts: list[str]
    """The contexts that have one of ``clusters`` and one of ``users``."""


def index_section(kubeconfig: Object, section: str) -> dict[str, Object]:
    """The settings of each entry of ``section``, by the name of the entry."""
    return {entry["name"]: entry.get(SECTIONS[section]) or {} for entry in kubeconfig.get(section) or ()}


@dataclass(frozen=True, slots=True)
class ClusterEntries:
    """Edits the entries of the cluster in ``data_dir``. All methods change the kubeconfig in place.

    ``current`` and ``previous`` are the kubeconfigs that the daemon has generated now and the time before.
    """

    data_dir: Path
    current: Object
    previous: Object

    def find(self, kubeconfig: Object) -> EntryNames:
        clusters, users, contexts = (index_section(kubeconfig, section) for section in SECTIONS)
        pairs = {name: (context.get("cluster"), context.get("user")) for name, context in contexts.items()}
        foreign_clusters = {name for name, cluster in clusters.items() if self._has_other_owner(cluster)}
        foreign_users = {user for cluster, user in pairs.values() if cluster in foreign_clusters}
        owned = {name for name, cluster in clusters.items() if _get_owner(cluster) == str(self.data_dir)}
        outdated_users = {self._format_user_name(name) for name in owned if not self._has_our_authority(clusters[name])}
        user_names = [
            name
            for name, user in users.items()
            if name in outdated_users or (name not in foreign_users and self._is_administrator(user))
        ]
        owned |= {str(cluster) for cluster, user in pairs.values() if user in user_names}
        owned |= {name for name, cluster in clusters.items() if self._has_our_authority(cluster)}
        cluster_names = [name for name in clusters if name in owned and name not in foreign_clusters]
        context_names = [
            name for name, (cluster, user) in pairs.items() if cluster in cluster_names and user in user_names
        ]
        return EntryNames(cluster_names, user_names, context_names)

    def update(self, kubeconfig: Object) -> None:
        """Give the entries the current credentials, and the current address unless the user has set another."""
        names = self.find(kubeconfig)
        new_cluster, old_cluster = _get_first(self.current, "clusters"), _get_first(self.previous, "clusters")
        for name in names.users:
            index_section(kubeconfig, "users")[name].update(_get_first(self.current, "users"))
        for name in names.clusters:
            cluster = index_section(kubeconfig, "clusters")[name]
            is_outdated = _get_owner(cluster) == str(self.data_dir) and not self._has_our_authority(cluster)
            if is_outdated or cluster.get("server") == old_cluster.get("server"):
                cluster["server"] = new_cluster["server"]
            if AUTHORITY in cluster:
                cluster[AUTHORITY] = new_cluster[AUTHORITY]
            for extension in new_cluster.get("extensions") or ():
                _set_extension(cluster, extension)

    def add(self, kubeconfig: Object, taken_names: Collection[str] = ()) -> str:
        """Update the cluster's entries and add the missing ones. Returns the name of the cluster's context.

        New entries avoid the names in ``kubeconfig`` and ``taken_names``.
        """
        self.update(kubeconfig)
        names = self.find(kubeconfig)
        if names.contexts:
            preferred = (kubeconfig.get("current-context"), self.current["current-context"], names.contexts[0])
            return str(next(name for name in preferred if name in names.contexts))
        taken = {*taken_names, *(name for section in SECTIONS for name in index_section(kubeconfig, section))}
        name = self._choose_name(
            taken - ({*names.clusters, *names.users} - index_section(kubeconfig, "contexts").keys())
        )
        cluster, user = next(iter(names.clusters), name), next(iter(names.users), self._format_user_name(name))
        context = _get_first(self.current, "contexts") | {"cluster": cluster, "user": user}
        if not names.clusters:
            _append_entry(kubeconfig, "clusters", cluster, _get_first(self.current, "clusters"))
        if not names.users:
            _append_entry(kubeconfig, "users", user, _get_first(self.current, "users"))
        _append_entry(kubeconfig, "contexts", name, context)
        return name

    def mark_owner(self, kubeconfig: Object) -> None:
        """Record the data directory in the cluster's entries."""
        for name in self.find(kubeconfig).clusters:
            extension = {"name": OWNER_EXTENSION, "extension": {"dataDir": str(self.data_dir)}}
            _set_extension(index_section(kubeconfig, "clusters")[name], extension)

    def remove(self, kubeconfig: Object) -> list[str]:
        """Remove the cluster's entries, and return the names of the removed contexts."""
        names = self.find(kubeconfig)
        for section, removed in zip(SECTIONS, names, strict=True):
            if removed:
                kubeconfig[section] = [entry for entry in kubeconfig[section] if entry["name"] not in removed]
        return names.contexts

    def _format_user_name(self, name: str) -> str:
        """The user of the context ``name``. As with kind, the user of ``podium kind`` has the name of its context."""
        is_kind = self.current.get("current-context") in index_section(self.current, "users")
        return name if is_kind else f"{name}-admin"

    def _choose_name(self, taken: Collection[str]) -> str:
        name: str = self.current["current-context"]
        base = f"{name}-{self.data_dir.name.lstrip('.')}" if name == "podium" else name
        base = "podium-default" if base == "podium-podium" else base
        candidates = (name, base, *(f"{base}-{number}" for number in range(2, len(taken) + 3)))
        return next(free for free in candidates if free not in taken and self._format_user_name(free) not in taken)

    def _has_other_owner(self, cluster: Object) -> bool:
        """Whether the entry belongs to another data directory that still exists. A member's group is no other."""
        owner = _get_owner(cluster)
        own_dirs = (self.data_dir, *([self.data_dir.parent] if self.data_dir.name.startswith("member-") else ()))
        is_own = os.path.realpath(owner) in map(os.path.realpath, own_dirs)
        return bool(owner) and not is_own and os.path.exists(f"{owner}/kubeconfig")

    def _has_our_authority(self, cluster: Object) -> bool:
        authorities = (_get_first(version, "clusters").get(AUTHORITY) for version in (self.current, self.previous))
        return AUTHORITY in cluster and cluster[AUTHORITY] in authorities

    def _is_administrator(self, user: Object) -> bool:
        """Whether ``user`` has the administrator's certificate or one of its predecessors."""
        certificate = user.get(CERTIFICATE)
        current, previous = (_get_first(version, "users").get(CERTIFICATE) for version in (self.current, self.previous))
        if not certificate or not current or certificate in (current, previous):
            return bool(certificate and current)
        try:
            pem, authority = (
                base64.b64decode(certificate),
                base64.b64decode(_get_first(self.current, "clusters")[AUTHORITY]),
            )
            return is_issued_by(pem, authority.decode()) and read_subject(pem) == read_subject(
                base64.b64decode(current)
            )
        except ValueError, TypeError:
            return False


def _get_first(kubeconfig: Object, section: str) -> Object:
    return next(iter(index_section(kubeconfig, section).values()), {})


def _append_entry(kubeconfig: Object, section: str, name: str, settings: Object) -> None:
    kubeconfig[section] = [*(kubeconfig.get(section) or ()), {"name": name, SECTIONS[section]: copy.deepcopy(settings)}]


def _get_owner(cluster: Object) -> str:
    owners = (item.get("extension") for item in cluster.get("extensions") or () if item.get("name") == OWNER_EXTENSION)
    return next((str(owner.get("dataDir", "")) for owner in owners if isinstance(owner, dict)), "")


def _set_extension(cluster: Object, extension: Object) -> None:
    extensions = {item.get("name"): item for item in cluster.get("extensions") or ()}
    cluster["extensions"] = list((extensions | {extension["name"]: copy.deepcopy(extension)}).values())
