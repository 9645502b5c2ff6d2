"""``podium kubeconfig --merge``."""

import yaml

from orchestrator.cli.main import main


def test_a_merge_writes_through_a_symbolic_link(tmp_path, monkeypatch):
    entries = {section: [{"name": "podium"}] for section in ("clusters", "users", "contexts")}
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(entries | {"current-context": "podium"}))
    link, target = tmp_path / "link", tmp_path / "target"
    target.write_text("users: [{name: other}]")
    link.symlink_to("target")
    monkeypatch.setenv("KUBECONFIG", str(link))
    assert main(["kubeconfig", "--merge", "--data-dir", str(tmp_path)]) == 0
    assert link.is_symlink()
    assert yaml.safe_load(target.read_text())["users"] == [{"name": "other"}, {"name": "podium"}]
    assert target.stat().st_mode & 0o777 == 0o600
