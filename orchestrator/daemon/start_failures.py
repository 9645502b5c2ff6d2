"""Turns the exception of a failed start into one line with the cause and the remedy."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host.disk_reserve import describe_needed_space, is_disk_full

if TYPE_CHECKING:
    from actors import Exit, System


@contextmanager
def explain_start_errors(system: System, directory: Path, error_type: type[Exception]) -> Iterator[None]:
    """Raise every failure of the block, which starts the actors of ``system``, as ``error_type``."""
    first_crash = ""

    def record_crash(path: str, exit: Exit) -> None:
        nonlocal first_crash
        first_crash = first_crash or " ".join(f"{path}: {exit.error or exit.reason}".split())

    system.crash_listeners.append(record_crash)
    try:
        yield
    except error_type:
        raise
    except (Exception, asyncio.CancelledError) as error:  # A crash cancels the start of the actors that depend on it.
        if isinstance(root_cause := _find_root_cause(error), error_type):
            raise root_cause from None
        raise error_type(explain_start_failure(error, directory, first_crash)) from error
    finally:
        system.crash_listeners.remove(record_crash)


def explain_start_failure(error: BaseException, directory: Path, first_crash: str = "") -> str:
    """The reason of a failed start. Only errors of files and of the log are blamed on the data directory.

    An actor or a worker process that ends or does not respond is no fault of the data directory. It is often
    a consequence of ``first_crash``, the path and the error of the actor that crashed first.
    """
    import sqlite3

    from actors.errors import ActorError, Refused
    from orchestrator.apimachinery.errors import StatusError
    from orchestrator.client.errors import TransportError
    from orchestrator.kubelet.runtime.errors import RuntimeFailure
    from orchestrator.store.errors import LogError
    from orchestrator.store.etcd_backend.client import PERMISSION_DENIED, EtcdUnavailable
    from orchestrator.store.etcd_backend.encoding import DEFAULT_PREFIX, REQUESTS_PREFIX
    from orchestrator.store.etcd_backend.encryption import EtcdKeyMissing
    from orchestrator.store.log.encryption import KeyMissing

    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, RuntimeFailure):
            return cause.message  # This message is more useful than that of the socket error which caused it.
        if isinstance(cause, EtcdUnavailable | EtcdKeyMissing | KeyMissing):
            return str(cause)
        cause = cause.__cause__
    reason = _describe_root_cause(error)
    root_cause = _find_root_cause(error)
    # The failed start may have freed some space, and the store refuses writes before the last byte is taken.
    if not isinstance(error, ConfigError) and (is_disk_full(directory) or "disk is full" in first_crash + reason):
        detail = "" if "disk is full" in reason else f" ({reason})"
        return f"the disk of {directory} is full{detail}; {describe_needed_space(directory)}"
    if first_crash and isinstance(root_cause, ActorError | StatusError | TransportError | asyncio.CancelledError):
        return f"the start has failed in {first_crash}"
    if isinstance(root_cause, ImportError) and not isinstance(error, ConfigError):
        return f"the installation is incomplete: {reason}; install Podium again, with its dependencies"
    if isinstance(root_cause, Refused) and root_cause.message == PERMISSION_DENIED:
        return f"etcd refuses Podium's writes; permit its user to write below {DEFAULT_PREFIX} and {REQUESTS_PREFIX}"
    if isinstance(root_cause, Refused):
        return f"a component did not start: {reason}"
    if isinstance(root_cause, ActorError):
        return f"a component did not start: {reason}; if the machine is overloaded, reduce its load and start again"
    if isinstance(error, ConfigError) or str(directory) in reason:
        return reason
    if isinstance(root_cause, OSError | sqlite3.Error | LogError) and not _is_network_error(root_cause):
        return f"cannot use {directory}: {reason}; make it usable or choose another with --data-dir"
    return f"the daemon of {directory} did not start: {reason} ({type(root_cause).__name__})"


def _is_network_error(error: BaseException) -> bool:
    import errno
    import socket
    import ssl

    codes = (errno.EADDRINUSE, errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT, errno.EHOSTUNREACH, errno.ENETUNREACH)
    if isinstance(error, ConnectionError | TimeoutError | socket.gaierror | ssl.SSLError):
        return True
    return isinstance(error, OSError) and error.errno in codes


def _find_root_cause(error: BaseException) -> BaseException:
    while error.__cause__ is not None:
        error = error.__cause__
    return error


def _describe_root_cause(error: BaseException) -> str:
    """The innermost cause, in one line."""
    error = _find_root_cause(error)
    return " ".join(str(error).split()) or type(error).__name__
