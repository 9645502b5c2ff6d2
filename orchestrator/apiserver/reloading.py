"""Reloads the configuration files of authentication, authorization and admission, as kube-apiserver does.

An invalid file is reported, and the last valid configuration stays in force.
"""

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from actors import Clock
from actors.log import Log
from orchestrator.apiserver.config_files import list_manifest_files
from orchestrator.health import BackgroundWork

if TYPE_CHECKING:
    from orchestrator.apiserver.authentication.configuration import AuthenticationConfiguration
    from orchestrator.apiserver.authorization.configuration import Authorizers

CHECK_SECONDS = 5.0
"""How often a file is read."""
RELOAD = BackgroundWork(
    "configuration-reload",
    "a changed configuration file is not in force",
    "correct the file, which is applied when it changes",
    min_seconds=0,
)

log = Log(name="orchestrator.apiserver")


async def watch_config_file[T](path: Path, load: Callable[[Path], T], use: Callable[[T], None], clock: Clock) -> None:
    """Call ``use`` with what the file says now, and again after each change. ``load`` raises ValueError."""
    last_content, content_error = b"", ""
    while True:
        content, read_error = _read_file_content(path)
        if content and content != last_content:
            content_error = _apply_config_file(path, load, use, is_reload=bool(last_content))
            last_content = content
        if error := read_error or content_error:
            RELOAD.report_failure(error.removeprefix(f"{path}: "), subject=str(path))
        else:
            RELOAD.report_success(subject=str(path))
        await clock.sleep(CHECK_SECONDS)


def _read_file_content(path: Path) -> tuple[bytes, str]:
    """The content of a file or of a directory's manifests, or the error, as while an editor replaces the file."""
    try:
        if path.is_dir():
            return b"\0".join([b"directory", *(file.read_bytes() for file in list_manifest_files(path))]), ""
        return path.read_bytes(), ""
    except OSError as error:
        log.warning("a configuration file cannot be read; the last one stays in force", reason=str(error))
        return b"", str(error)


def _apply_config_file[T](path: Path, load: Callable[[Path], T], use: Callable[[T], None], *, is_reload: bool) -> str:
    """Returns the error, or "" if the file is in force."""
    try:
        use(load(path))
    except ValueError as error:
        log.error("a changed configuration is wrong; the last one stays in force", reason=str(error))
        return str(error)
    if is_reload:
        log.info("a changed configuration is in force", path=str(path))
    return ""


def reload_authentication(path: Path, first: AuthenticationConfiguration) -> AuthenticationConfiguration:
    """Load a changed authentication file. The settings for anonymous access must stay as in ``first``, the
    configuration at startup. Raises ValueError."""
    from orchestrator.apiserver.authentication.configuration import load_authentication_config

    configuration = load_authentication_config(path)
    if configuration.anonymous != first.anonymous:
        raise ValueError(f"{path}: anonymous: it changes only with a restart")
    return configuration


def reload_authorizers(path: Path, first: Authorizers) -> Authorizers:
    """Load a changed authorization file. It must keep the modes of ``first``, except webhooks. Raises ValueError."""
    from orchestrator.apiserver.authorization.configuration import load_authorization_config

    authorizers = load_authorization_config(path)
    missing = [mode for mode in first.chain if isinstance(mode, str) and mode not in authorizers.chain]
    if missing:
        raise ValueError(f"{path}: authorizers: {', '.join(missing)} may be removed only with a restart")
    return authorizers
