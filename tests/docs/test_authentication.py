"""The guide to authentication works as written."""

import os
import re
import sys
from pathlib import Path

import pytest

from tests.docs.pages import BLOCK, ROOT, STOP_CLUSTERS, run_script
from tests.e2e.binaries import require_binary


@pytest.mark.e2e
def test_a_person_is_added_and_removed(tmp_path_factory):
    home = tmp_path_factory.mktemp("home")
    (home / "kubectl").symlink_to(require_binary("kubectl-1.37"))
    blocks = list(BLOCK.finditer((ROOT / "docs/guides/authentication.md").read_text()))
    configurations = [block["code"] for block in blocks if block["language"] == "yaml"][:2]
    for name, text in zip(("config.yaml", "login.yaml"), configurations, strict=True):
        (home / name).write_text(text)
    *adding, removing, using_a_token = (block["code"] for block in blocks if block["language"] == "sh")
    script = [
        f"trap '{STOP_CLUSTERS}' EXIT",
        "podium up --detach --runtime simulated --listen 127.0.0.1:0 --config config.yaml",
        *adding,
        "diff <(podium auth can-i --list -n shop --as ann) <(kubectl --kubeconfig ann.kubeconfig auth can-i --list)",
        "TOKEN=$(kubectl --kubeconfig ann.kubeconfig create token default)",
        removing,
        "kubectl delete csr ann",
        "kubectl --kubeconfig ann.kubeconfig get configmaps || true",
        'kubectl --kubeconfig /dev/null -s "$SERVER" --certificate-authority ca.crt --token "$TOKEN" auth whoami',
        using_a_token.replace("https://127.0.0.1:6443", '"$SERVER"'),
    ]
    environment = {
        "HOME": str(home),
        "KUBECONFIG": str(home / ".podium/kubeconfig"),
        "PATH": f"{home}:{Path(sys.executable).parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT),
    }
    output = run_script("\n".join(script), home, environment)
    assert re.search('(?s)configmap/greeting created.*User "ann" cannot list.*serviceaccount:shop:default', output)
    assert '"PodList"' in output
