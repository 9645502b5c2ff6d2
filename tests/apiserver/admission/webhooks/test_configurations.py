"""Where webhooks are served."""

import pytest

from orchestrator.apiserver.admission.webhooks.configurations import WebhookAddress


@pytest.mark.parametrize(
    ("given", "called"), [("//check", "/check"), ("/a//b/./c/", "/a/b/c"), ("check", "/check"), ("", "/"), ("/", "/")]
)
def test_paths_are_cleaned(given: str, called: str) -> None:
    """Go's HTTP servers redirect other paths, as those that envtest writes into configurations."""
    assert WebhookAddress.from_client_config({"service": {"name": "s", "namespace": "n", "path": given}}).path == called
    separator = "" if given.startswith("/") or not given else "/"
    assert (
        WebhookAddress.from_client_config({"url": f"https://host:1{separator}{given}"}).url == f"https://host:1{called}"
    )
