import pytest

from orchestrator.cli.errors import CommandError
from tests.cli.resources import DEPLOYMENTS, NODES, PODS


def test_paths_follow_group_namespace_and_name() -> None:
    assert PODS.build_path("default", "a", "log") == "/api/v1/namespaces/default/pods/a/log"
    assert DEPLOYMENTS.build_path("") == "/apis/apps/v1/deployments"
    assert NODES.build_path("default", "n") == "/api/v1/nodes/n"


def test_a_title_names_the_group() -> None:
    assert (PODS.format_name("a"), DEPLOYMENTS.format_name("b")) == ("pod/a", "deployment.apps/b")


@pytest.mark.parametrize("name", ["", ".", "..", "a/b"])
def test_a_name_that_would_address_something_else_is_refused(name: str) -> None:
    with pytest.raises(CommandError, match="may not be"):
        PODS.build_path("default", name)
