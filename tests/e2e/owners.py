"""A fixture ``daemon`` that repeats the tests of a module for an ordinary user in the group ``docker``."""

from contextlib import ExitStack

import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.ordinary import OrdinaryDaemon, ordinary_user


@pytest.fixture(scope="module", params=["root", "user"], name="daemon")
def daemon_of_each_owner(request, runtime, newest_kubectl, tmp_path_factory):
    with ExitStack() as cleanup:
        if request.param == "root":
            daemon = Daemon(tmp_path_factory.mktemp("podium"), runtime, newest_kubectl)
        elif runtime == "docker":
            daemon = OrdinaryDaemon(cleanup.enter_context(ordinary_user(docker=True)), "data", runtime, newest_kubectl)
        else:
            pytest.skip("without root, only the docker runtime has a pod network")
        daemon.up()
        cleanup.callback(daemon.down)
        yield daemon
