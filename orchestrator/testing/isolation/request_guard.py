"""Refuses the requests of clients that were configured before a test for another cluster.

The check is part of each request, so a test may still replace such a client, or import a module that it never uses.
"""

import inspect
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from functools import partial, wraps
from itertools import count
from typing import Any, NamedTuple

from orchestrator.testing.isolation.patching import protect_module, replace_attribute, warn_about_changed_library

GENERATED_CLIENTS = ("kubernetes", "kubernetes.aio", "kubernetes_asyncio")
"""These libraries copy ``KUBECONFIG`` into a variable at their import, and keep a default configuration."""
MARK = "_podium_test"
"""The attribute of a configuration with the number of the guard under which it was created. Copies inherit it."""
PLACEHOLDER_SERVER = "request-the-fixture-kubeconfig-first://podium"
"""The server of a test without a kubeconfig. Other programs refuse the scheme, and quote it in their errors."""


class ClientLibrary(NamedTuple):
    """The classes are named by their paths below ``package``."""

    package: str
    configuration_class: str
    client_class: str
    request_methods: tuple[str, ...]
    read_target: Callable[[Any], tuple[Any, str]]
    """For a client: the object that has its server, and the URL of that server."""
    list_targets: Callable[[Any], Iterable[Any]] = lambda configuration: (configuration,)
    """For a new configuration: the objects that ``read_target`` can return."""


LIBRARIES = (
    *(
        ClientLibrary(
            package,
            "client.configuration.Configuration",
            "client.api_client.ApiClient",
            ("call_api", "update_params_for_auth"),  # An exec replaces ``call_api``.
            lambda client: (client.configuration, client.configuration.host),
        )
        for package in GENERATED_CLIENTS
    ),
    ClientLibrary(
        "kr8s", "_auth.KubeAuth", "_api.Api", ("call_api", "open_websocket"), lambda api: (api.auth, api.auth.server)
    ),
    ClientLibrary(
        "lightkube",
        "config.kubeconfig.KubeConfig",
        "core.generic_client.GenericClient",
        ("prepare_request",),
        lambda client: (client.config.cluster, client.config.cluster.server),
        lambda configuration: configuration.clusters.values(),
    ),
    ClientLibrary(
        "pykube",
        "config.KubeConfig",
        "http.KubernetesHTTPAdapter",
        ("send",),
        lambda adapter: (adapter.kube_config, adapter.kube_config.cluster["server"]),
    ),
)
_NUMBERS = count()


class RequestGuard:
    """Guards all libraries until ``cleanup`` closes. ``is_refused`` tells whether a server is another cluster.

    ``has_cluster`` tells whether default lookups find the test's cluster.
    """

    def __init__(self, cleanup: ExitStack, is_refused: Callable[[str], bool], has_cluster: Callable[[], bool]) -> None:
        self._cleanup = cleanup
        self._is_refused = is_refused
        self._has_cluster = has_cluster
        self._number = next(_NUMBERS)
        self._unmarked: dict[int, object] = {}
        """The new objects that take no further attribute, by their ``id``."""
        cleanup.callback(self._stop_refusing)
        for library in LIBRARIES:
            self._patch_class(library, library.configuration_class, ("__init__",), self._wrap_constructor)
            self._patch_class(library, library.client_class, library.request_methods, self._wrap_request)

    def _stop_refusing(self) -> None:
        """A client can keep a wrapper: after an exec, kubernetes stores ``call_api`` in the client."""
        self._is_refused = lambda server: False

    def _patch_class(
        self, library: ClientLibrary, path: str, methods: Iterable[str], wrap: Callable[[ClientLibrary, Any], Any]
    ) -> None:
        module_name, _, class_name = path.rpartition(".")

        def patch_methods(module: Any) -> None:
            owner = getattr(module, class_name)
            for name in methods:
                replace_attribute(self._cleanup, owner, name, wrap(library, getattr(owner, name)))

        protect_module(self._cleanup, library.package, module_name, patch_methods)

    def _wrap_constructor(self, library: ClientLibrary, initialize: Any) -> Any:
        @wraps(initialize)
        def initialize_and_mark(configuration: Any, /, *arguments: Any, **options: Any) -> None:
            initialize(configuration, *arguments, **options)
            for target in _read_library(library, partial(library.list_targets, configuration)) or ():
                if hasattr(target, "__dict__"):
                    vars(target)[MARK] = self._number
                else:
                    self._unmarked[id(target)] = target

        return initialize_and_mark

    def _wrap_request(self, library: ClientLibrary, send: Any) -> Any:
        def check_and_send(client: Any, /, *arguments: Any, **options: Any) -> Any:
            self._check_client(library, client)
            return send(client, *arguments, **options)

        async def check_and_await(client: Any, /, *arguments: Any, **options: Any) -> Any:
            return await check_and_send(client, *arguments, **options)

        # unittest.mock chooses its kind of mock by the kind of function.
        return wraps(send)(check_and_await if inspect.iscoroutinefunction(send) else check_and_send)

    def _check_client(self, library: ClientLibrary, client: Any) -> None:
        target, server = _read_library(library, partial(library.read_target, client)) or (None, "")
        is_new = getattr(target, MARK, -1) >= self._number or id(target) in self._unmarked
        if is_new and str(server).startswith(PLACEHOLDER_SERVER):
            raise RuntimeError(
                f"the request was not sent: this {library.package} client has no cluster ({server}). Request the "
                "fixture `kubeconfig`, or `shared_kubeconfig` for a module, before the client is created."
            )
        if not is_new and self._is_refused(str(server)):
            request = "Create" if self._has_cluster() else "Request the fixture `kubeconfig`, and create"
            raise RuntimeError(
                f"the request was not sent: this {library.package} client was configured before the test for "
                f"{server}, which is not the cluster of this test. {request} the client inside the test, or in the "
                "function that uses it."
            )


def _read_library(library: ClientLibrary, read: Callable[[], Any]) -> Any:
    """The result of ``read``, or None with a warning if the library's objects no longer have that form."""
    try:
        return read()
    except (AttributeError, KeyError) as error:
        warn_about_changed_library(library.package, repr(error))
        return None
