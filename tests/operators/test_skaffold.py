"""An ordinary user develops the manual's example with Skaffold."""

import shutil
import subprocess

import pytest

from tests.e2e.binaries import require_binary
from tests.e2e.images import build_busybox_archive, require_docker
from tests.e2e.ordinary import ROOT, ordinary_user
from tests.engines.kind_tools import PRELUDE
from tests.operators.building import GoProject

pytestmark = [pytest.mark.operators, pytest.mark.timeout(3600)]
SKAFFOLD = GoProject("github.com/GoogleContainerTools/skaffold/v2", "v2.24.0")
SCRIPT = r"""
export PATH=$HOME:$PATH KUBECONFIG=$HOME/kubeconfig SKAFFOLD_UPDATE_CHECK=false SKAFFOLD_INTERACTIVE=false
shows() { fetch 8080 | grep "$1"; }
skaffold config set --global collect-metrics false
cp -r example devloop; cd devloop; sed -i 's|^FROM .*|FROM scratch\nADD busybox.tar /|' Dockerfile
podium up dev --detach --runtime docker
trap 'jobs -p | xargs -r kill -9; podium down dev --grace-period 0; podium reset dev --yes' EXIT
kubectl config use-context podium-dev
skaffold dev &
SECONDS=0; retry shows 'Hello from Podium'
echo Edited > index.html; retry shows Edited
kill $!; wait
test -z "$(kubectl get deployments -o name)"
"""


def test_skaffold_deploys_forwards_a_port_rebuilds_and_cleans_up():
    require_docker()
    with ordinary_user(docker=True) as user:
        shutil.copy(SKAFFOLD.program("cmd/skaffold"), user.home)
        shutil.copy(require_binary("kubectl-1.37"), user.home / "kubectl")
        shutil.copytree(ROOT / "examples/devloop", user.home / "example")
        (user.home / "example/busybox.tar").write_bytes(build_busybox_archive())
        command = [*user.switch, f"PYTHON={user.python}", "bash", "-exc", PRELUDE + SCRIPT]
        subprocess.run(command, cwd=user.home, env=user.environment, check=True)
