"""The cached scan for scheduler plugins follows the changes of the import path."""

import os
import sys

from orchestrator.scheduler.profiles.installed_plugins import ENTRY_POINTS, find_installed_plugins


def install_plugin(folder):
    metadata = folder / "quiet-1.0.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text("Name: quiet\nVersion: 1.0\n")
    (metadata / "entry_points.txt").write_text(f"[{ENTRY_POINTS}]\nQuiet = builtins:dict\n")


def test_a_plugin_is_found_only_while_its_folder_is_on_the_import_path(tmp_path, monkeypatch):
    install_plugin(tmp_path)
    assert "Quiet" not in find_installed_plugins()
    with monkeypatch.context() as patch:
        patch.setattr(sys, "path", [*sys.path, str(tmp_path)])
        assert find_installed_plugins()["Quiet"]() is dict
    assert "Quiet" not in find_installed_plugins()


def test_a_plugin_that_is_installed_after_a_scan_is_found(tmp_path, monkeypatch):
    os.utime(tmp_path, (1, 1))
    monkeypatch.setattr(sys, "path", [*sys.path, str(tmp_path)])
    assert "Quiet" not in find_installed_plugins()
    install_plugin(tmp_path)
    assert "Quiet" in find_installed_plugins()


def test_other_files_on_the_import_path_cause_no_new_scan(tmp_path, monkeypatch):
    os.utime(tmp_path, (1, 1))
    monkeypatch.setattr(sys, "path", [str(tmp_path)])
    assert find_installed_plugins() == {}
    monkeypatch.delattr("orchestrator.scheduler.profiles.installed_plugins.entry_points")
    (tmp_path / "report.xml").touch()
    assert find_installed_plugins() == {}
