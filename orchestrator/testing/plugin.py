"""Loads the plugin ``pytest_podium`` for ``-p orchestrator.testing.plugin`` and ``pytest_plugins``."""

import pytest

import pytest_podium


def pytest_addhooks(pluginmanager: pytest.PytestPluginManager) -> None:
    if not pluginmanager.is_registered(pytest_podium):
        is_name_taken = pluginmanager.is_blocked("podium") or pluginmanager.has_plugin("podium")
        pluginmanager.register(pytest_podium, "podium-explicit" if is_name_taken else "podium")
