"""Blocks the default lookup of clients for code that has a cluster, but has not asked for its kubeconfig."""

from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from orchestrator.testing.isolation.defaults import ClientDefaults, list_defaults_in_force


def block_defaults(defaults: ClientDefaults, base_folder: Path) -> None:
    """Make default lookups find only the placeholder, unless a fixture of the module has redirected them already."""
    if not list_defaults_in_force():
        folder = defaults.cleanup.enter_context(TemporaryDirectory(prefix="podium-", dir=base_folder))
        defaults.isolate(Path(folder, "kubeconfig"))


class ModuleBlock:
    """The block that lasts as long as a module's ``shared_cluster``. It pauses for tests without Podium's fixtures."""

    def __init__(self, base_folder: Path) -> None:
        self._base_folder = base_folder
        self._defaults: ClientDefaults | None = None
        self._has_ended = False

    def resume(self) -> None:
        if self._defaults is None and not self._has_ended:
            self._defaults = ClientDefaults(ExitStack())
            block_defaults(self._defaults, self._base_folder)

    def pause(self) -> None:
        """Has no effect below ``shared_kubeconfig``, which restores the blocked state at its end."""
        if self._defaults is not None and list_defaults_in_force() == [self._defaults]:
            self._defaults.cleanup.close()
            self._defaults = None

    def end(self) -> None:
        self._has_ended = True
        if self._defaults is not None:
            self._defaults.cleanup.close()
