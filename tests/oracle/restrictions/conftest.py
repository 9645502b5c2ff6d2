import os

import pytest

from tests.oracle.cases import setup
from tests.oracle.podium import serve_podium
from tests.oracle.record import run_kubernetes
from tests.oracle.restrictions.caller import Caller

PLUGINS = "NodeRestriction,OwnerReferencesPermissionEnforcement"
INFORMER_SECONDS = 0.3
"""The time that kube-apiserver's authorizers and admission plugins get to see a change. Podium needs none."""


@pytest.fixture(scope="package")
def admin(tmp_path_factory):
    if binary := os.environ.get("KUBE_APISERVER"):
        flags = ["--authorization-mode=Node", f"--enable-admission-plugins={PLUGINS}"]
        server = run_kubernetes(binary, os.environ["ETCD"], flags)
    else:
        server = serve_podium(tmp_path_factory.mktemp("restrictions"), flags={"enable-admission-plugins": PLUGINS})
    with server as client:
        for case in setup():
            client.send(case)
        yield Caller(client, {}, INFORMER_SECONDS if binary else 0)
        client.close()
