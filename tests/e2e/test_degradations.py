"""Work that keeps failing in a daemon and in its worker process shows everywhere, and clears when it succeeds."""

import json

import pytest
from playwright.sync_api import expect

from tests.e2e.browser import launch_chromium, list_accessibility_violations, open_page
from tests.e2e.daemon import CommandFailed, Daemon

pytestmark = pytest.mark.e2e

PROBLEM = "certificates cannot be renewed"
REMEDY = "run `podium certificate check`"


def test_a_failing_renewal_shows_everywhere_until_it_succeeds(tmp_path, newest_kubectl):
    daemon = Daemon(tmp_path / "<b>data", "simulated", newest_kubectl)
    daemon.up("--place", "scheduler=worker")
    data_dir = ("--data-dir", str(daemon.data_dir))
    try:
        daemon.kubectl("create", "clusterrolebinding", "bob", "--clusterrole=system:monitoring", "--user=bob")
        keyring = daemon.data_dir / "pki/keyring.json"
        keyring.write_text("damaged")
        daemon.wait("the record", lambda: daemon.record().degradations)

        [entry] = json.loads(daemon.podium("status", *data_dir, "-o", "json"))["degradations"]
        assert entry["problem"].startswith(PROBLEM)
        assert str(keyring) in entry["problem"]
        status = " ".join(daemon.podium("status", *data_dir).split())
        assert status.startswith(f"{daemon.data_dir} · {daemon.record().url} · {daemon.record().runtime} runtime")
        assert (status.count(PROBLEM), status.count(REMEDY)) == (1, 1)
        with pytest.raises(CommandFailed) as doctor:
            daemon.podium("doctor", *data_dir)
        assert (doctor.value.output.count("be renewed"), doctor.value.output.count(REMEDY)) == (1, 1)

        for_admin = daemon.kubectl("get", "--raw", "/metrics")
        for_monitor = daemon.kubectl("get", "--raw", "/metrics", "--as=bob")
        assert all('podium_degradations{name="certificate-renewal"} 1.0' in text for text in (for_admin, for_monitor))
        assert (str(keyring) in for_admin, REMEDY in for_admin) == (True, True)
        assert (str(keyring) in for_monitor, REMEDY in for_monitor) == (False, False)

        with launch_chromium() as browser:
            page = open_page(browser)
            page.goto(daemon.podium("ui", "--print", "--kubeconfig", str(daemon.kubeconfig)).strip())
            row, (before, command, _) = page.get_by_test_id("degradation"), entry["remedy"].split("`", 2)
            expect(row).to_contain_text(f"{entry['problem']}Next: {before}{command}")
            page.context.grant_permissions(["clipboard-read", "clipboard-write"])
            row.get_by_role("button", name="Copy the command").first.click()
            assert page.evaluate("navigator.clipboard.readText()") == command
            assert list_accessibility_violations(page) == []
            keyring.unlink()
            expect(page.get_by_text("No problem was found.")).to_be_visible()
        daemon.wait("the record", lambda: not daemon.record().degradations)
        assert "podium_degradation" not in daemon.kubectl("get", "--raw", "/metrics")
    finally:
        daemon.down()
