"""Runs a credential plugin (``exec`` in a kubeconfig), as those of EKS, GKE and AKS, and caches its credentials."""

import json
import math
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Any, NamedTuple

import msgspec

from orchestrator.client.errors import CredentialPluginError, KubeconfigError
from orchestrator.client.kubeconfig.files import expect_type

Object = dict[str, Any]
API_VERSIONS = ("client.authentication.k8s.io/v1", "client.authentication.k8s.io/v1beta1")
INTERACTIVE_MODES = ("IfAvailable", "Never", "Always")
TIMEOUT_SECONDS = 300.0
"""The time limit of a plugin. It is long enough for a login in a browser."""


class Credentials(NamedTuple):
    token: str
    certificate: bytes
    key: bytes
    expiry: float
    """The Unix time at which the credentials expire; infinite if they do not."""


class _ExecStatus(msgspec.Struct, rename="camel"):
    token: str = ""
    client_certificate_data: str = ""
    client_key_data: str = ""
    expiration_timestamp: datetime | None = None


class _ExecCredential(msgspec.Struct, rename="camel"):
    api_version: str = ""
    status: _ExecStatus | None = None


def _convert_expiry(timestamp: datetime | None) -> float:
    """Go writes the year 1 for an unset time."""
    return math.inf if timestamp is None or timestamp.year == 1 else timestamp.timestamp()


class CredentialPlugin:
    """The plugin of one user entry. ``cluster_info`` is passed to a plugin that sets ``provideClusterInfo``.

    The constructor raises ``KubeconfigError`` for invalid ``settings``.
    """

    def __init__(
        self,
        settings: Object,
        cluster_info: Object,
        path: str,
        environment: Mapping[str, str],
        now: Callable[[], float] = time.time,
    ) -> None:
        self._api_version = settings.get("apiVersion")
        self._mode = settings.get("interactiveMode") or INTERACTIVE_MODES[0]
        if self._api_version not in API_VERSIONS:
            raise KubeconfigError(path, f"{' or '.join(API_VERSIONS)} as exec.apiVersion", repr(self._api_version))
        if self._mode not in INTERACTIVE_MODES:
            raise KubeconfigError(path, f"{', '.join(INTERACTIVE_MODES)} as exec.interactiveMode", repr(self._mode))
        command = expect_type(settings.get("command") or None, str, "exec.command", path, required=True)
        self._command = [command, *map(str, expect_type(settings.get("args"), list, "exec.args", path))]
        self._environment = dict(environment)
        for entry in expect_type(settings.get("env"), list, "exec.env", path):
            variable = expect_type(entry, dict, "each entry of exec.env", path)
            self._environment[str(variable.get("name"))] = expect_type(variable.get("value"), str, "exec.env", path)
        self._spec = {"cluster": cluster_info} if settings.get("provideClusterInfo") else {}
        self._install_hint = " ".join(str(settings.get("installHint") or "").split())
        self._path = path
        self._now = now
        self._lock = threading.Lock()
        self._credentials: Credentials | None = None

    def get_cached_credentials(self) -> Credentials | None:
        credentials = self._credentials
        return credentials if credentials is not None and self._now() < credentials.expiry else None

    def fetch_credentials(self) -> Credentials:
        """The cached credentials, or new ones from the plugin. Blocks, and raises ``CredentialPluginError``."""
        with self._lock:
            self._credentials = self.get_cached_credentials() or self._parse_output(self._run_command())
            return self._credentials

    def discard_credentials(self, token: str, certificate: bytes) -> None:
        """Forget credentials that the server has rejected, unless newer ones have already replaced them."""
        if self._credentials is not None and self._credentials[:2] == (token, certificate):
            self._credentials = None

    def _run_command(self) -> bytes:
        is_interactive = self._mode != "Never" and sys.stdin is not None and sys.stdin.isatty()
        if self._mode == "Always" and not is_interactive:
            raise self._build_error("needs a terminal, but standard input is not one")
        spec = {**self._spec, "interactive": is_interactive}
        request = json.dumps({"apiVersion": self._api_version, "kind": "ExecCredential", "spec": spec})
        try:
            return subprocess.run(
                self._command,
                stdin=None if is_interactive else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                env={**self._environment, "KUBERNETES_EXEC_INFO": request},
                timeout=TIMEOUT_SECONDS,
                check=True,
            ).stdout
        except FileNotFoundError as error:
            raise self._build_error(f"is not installed. {self._install_hint}".rstrip(". ")) from error
        except (OSError, ValueError) as error:
            raise self._build_error(f"cannot be started: {getattr(error, 'strerror', error)}") from error
        except subprocess.TimeoutExpired as error:
            raise self._build_error(f"did not finish within {TIMEOUT_SECONDS:.0f} s") from error
        except subprocess.CalledProcessError as error:
            raise self._build_error(f"failed with exit code {error.returncode}") from error

    def _parse_output(self, output: bytes) -> Credentials:
        from orchestrator.api.codec.answers import AnswerError, decode_object

        try:
            response = decode_object(output, _ExecCredential, str(self._api_version), "ExecCredential")
        except AnswerError as error:
            raise self._build_error(f"did not print a valid ExecCredential: {error}") from None
        if response.api_version != self._api_version:
            raise self._build_error(f"printed the apiVersion {response.api_version!r} instead of {self._api_version!r}")
        status = response.status or _ExecStatus()
        credentials = Credentials(
            status.token.strip(),
            status.client_certificate_data.encode(),
            status.client_key_data.encode(),
            _convert_expiry(status.expiration_timestamp),
        )
        if bool(credentials.certificate) != bool(credentials.key) or not (credentials.token or credentials.key):
            raise self._build_error("printed neither a token nor a certificate with its key")
        return credentials

    def _build_error(self, problem: str) -> CredentialPluginError:
        return CredentialPluginError(self._path, f"the credential plugin {self._command[0]} {problem}")
