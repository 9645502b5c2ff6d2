"""Points the default lookup of each client library in this process at the cluster of a test."""

import inspect
import json
import os
import sys
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any

from orchestrator.private_files import write_private_file
from orchestrator.testing.isolation.environment import isolate_environment
from orchestrator.testing.isolation.held_clients import Address, parse_address, read_address
from orchestrator.testing.isolation.patching import (
    HOME_KUBECONFIG,
    SERVICE_ACCOUNT,
    hide_service_account,
    patch_module,
    protect_module,
    redirect_lightkube,
    replace_attribute,
    warn_about_changed_library,
)
from orchestrator.testing.isolation.request_guard import GENERATED_CLIENTS, PLACEHOLDER_SERVER, RequestGuard

LOCATION = "KUBE_CONFIG_DEFAULT_LOCATION"
"""The variable into which the generated clients copy ``KUBECONFIG``."""
IN_CLUSTER_HOSTS = ("kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local")
PLACEHOLDER = {
    "apiVersion": "v1",
    "kind": "Config",
    "current-context": "none",
    "contexts": [{"name": "none", "context": {"cluster": "none", "user": "none"}}],
    "clusters": [{"name": "none", "cluster": {"server": PLACEHOLDER_SERVER}}],
    "users": [{"name": "none", "user": {"token": "none"}}],
}
"""The kubeconfig until the cluster has started, and for a test that does not request the fixture ``kubeconfig``."""
_DEFAULT_ADDRESSES: set[Address | None] = {(host, 443) for host in IN_CLUSTER_HOSTS}
"""The servers that a default lookup could find in this process so far."""
_TEST_ADDRESSES: set[Address | None] = set()
_IN_FORCE: list[ClientDefaults] = []
"""The defaults of the running test, and those of its module's ``shared_kubeconfig``."""


class ClientDefaults:
    """Has no effect before ``isolate``. Closing ``cleanup`` restores the environment and the libraries."""

    def __init__(self, cleanup: ExitStack) -> None:
        self.cleanup = cleanup
        self.kubeconfig: Path | None = None
        self._address: Address | None = None
        self.modules_before_test: set[str] = set()
        self.modules_before_cluster: set[str] = set()
        """The modules whose default lookups cannot have found the test's cluster at their import."""
        self._original_location = os.environ.get("KUBECONFIG", HOME_KUBECONFIG)

    def isolate(self, kubeconfig: Path) -> None:
        """Make default lookups read ``kubeconfig``, and drop the results of earlier lookups."""
        _record_default_addresses()
        if not kubeconfig.exists():
            write_private_file(kubeconfig, json.dumps(PLACEHOLDER).encode())
        if self.kubeconfig is None:
            _IN_FORCE.append(self)
            self.cleanup.callback(_IN_FORCE.remove, self)
            RequestGuard(self.cleanup, self._is_other_cluster, self._has_cluster)
        self.kubeconfig, self._address = kubeconfig, read_address(str(kubeconfig))
        self.modules_before_test = self.modules_before_test or set(sys.modules)
        environment = isolate_environment(os.environ, kubeconfig)
        for name in {name for name, _ in environment.items() ^ os.environ.items()}:
            self.cleanup.callback(_set_variable, name, os.environ.get(name))
            _set_variable(name, environment.get(name))
        for library in GENERATED_CLIENTS:
            protect_module(self.cleanup, library, "config", partial(self._patch_generated_client, library))
        protect_module(self.cleanup, "kr8s", "_api", self._patch_kr8s)
        redirect_lightkube(self.cleanup, str(kubeconfig))
        patch_module(self.cleanup, "multiprocessing.spawn", self._patch_multiprocessing)
        if os.path.isdir(SERVICE_ACCOUNT):
            hide_service_account(self.cleanup)
        _TEST_ADDRESSES.add(self._address)

    def connect(self, cluster: Any) -> None:
        """After ``isolate``, write the kubeconfig of a cluster that has started, and make the cluster the default."""
        if self.kubeconfig is not None:
            write_private_file(self.kubeconfig, cluster.kubeconfig().encode())
            self.isolate(self.kubeconfig)
            self.modules_before_cluster = self.modules_before_cluster or set(sys.modules)

    def is_outside_default(self, server: str) -> bool:
        """Whether a default lookup outside the tests could have found ``server``."""
        return parse_address(server) in _DEFAULT_ADDRESSES - _TEST_ADDRESSES - {None}

    def is_earlier_test(self, server: str) -> bool:
        """Whether ``server`` is the cluster of an earlier test, or the placeholder."""
        return parse_address(server) in _TEST_ADDRESSES - {None, self._address}

    def _is_other_cluster(self, server: str) -> bool:
        if server.startswith(PLACEHOLDER_SERVER):
            return True
        if not self._has_cluster() and self.is_earlier_test(server):
            return False  # It may be the shared cluster, for which a fixture has created a client by its URL.
        is_in_use = any(defaults._address == parse_address(server) for defaults in _IN_FORCE)
        return not is_in_use and (self.is_outside_default(server) or self.is_earlier_test(server))

    def _has_cluster(self) -> bool:
        return any(defaults._address != parse_address(PLACEHOLDER_SERVER) for defaults in _IN_FORCE)

    def _patch_generated_client(self, library: str, config: Any) -> None:
        for module in (config, config.kube_config):
            if getattr(module, LOCATION, None) == os.environ.get("KUBECONFIG"):  # It was imported during the test.
                setattr(module, LOCATION, self._original_location)
            replace_attribute(self.cleanup, module, LOCATION, str(self.kubeconfig))
        client = sys.modules[f"{library}.client"]
        configuration = client.Configuration()
        loading = config.kube_config.load_kube_config(client_configuration=configuration, persist_config=False)
        if inspect.iscoroutine(loading):  # Only a credential plugin would suspend it, so it needs no event loop.
            with suppress(StopIteration):
                loading.send(None)
        if parse_address(configuration.host) != self._address:
            warn_about_changed_library(library, f"it ignores {LOCATION}")
            return
        replace_attribute(self.cleanup, client.Configuration, "_default", configuration)
        if hasattr(client.ApiClient, "get_default"):  # Older versions have no default client.
            replace_attribute(self.cleanup, client.ApiClient, "_default", None)

    def _patch_kr8s(self, module: Any) -> None:
        replace_attribute(self.cleanup, module.Api, "_instances", {})  # kr8s.api() returns any client that exists.

    def _patch_multiprocessing(self, module: Any) -> None:
        """A child of a fork server has the environment in which the server started, perhaps before the test."""
        get_data, isolation = module.get_preparation_data, {"podium": _ChildIsolation()}
        replace_attribute(self.cleanup, module, "get_preparation_data", lambda name: get_data(name) | isolation)


class _ChildIsolation:
    """Passes the current ``KUBECONFIG`` to the process that unpickles this object."""

    def __getstate__(self) -> str | None:
        return os.environ.get("KUBECONFIG")

    def __setstate__(self, kubeconfig: str) -> None:
        if os.environ.get("KUBECONFIG") != kubeconfig and os.path.isfile(kubeconfig):
            ClientDefaults(ExitStack()).isolate(Path(kubeconfig))


def list_defaults_in_force() -> list[ClientDefaults]:
    return list(_IN_FORCE)


def _set_variable(name: str, value: str | None) -> None:
    if value is None:
        os.environ.pop(name, None)
    else:
        os.environ[name] = value


def _record_default_addresses() -> None:
    locations = {HOME_KUBECONFIG, os.environ.get("KUBECONFIG", "")}
    locations.update(str(getattr(sys.modules.get(f"{name}.config"), LOCATION, "")) for name in GENERATED_CLIENTS)
    for location in locations:  # Of several files, kubectl takes the first current context, and kubernetes the last.
        backwards = os.pathsep.join(reversed(location.split(os.pathsep)))
        _DEFAULT_ADDRESSES.update(read_address(files) for files in {location, backwards})
    for prefix in ("KUBERNETES_SERVICE", "PYKUBE_KUBERNETES_SERVICE"):
        with suppress(KeyError, ValueError):
            _DEFAULT_ADDRESSES.add((os.environ[f"{prefix}_HOST"].lower(), int(os.environ[f"{prefix}_PORT"])))
