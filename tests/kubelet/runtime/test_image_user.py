"""``runAsNonRoot`` for a container that names no user itself."""

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.image_user import check_non_root


@pytest.mark.parametrize("user", ["65532", "65532:65532", "1000:staff"])
def test_an_image_with_another_user_may_run(user: str) -> None:
    check_non_root(user, "app")


@pytest.mark.parametrize(
    ("user", "message"),
    [
        ("", "image will run as root"),
        ("0", "image will run as root"),
        ("0:1000", "image will run as root"),
        (":1000", "image will run as root"),
        ("nonroot", r"non-numeric user \(nonroot\), cannot verify user is non-root"),
        ("nonroot:nonroot", r"non-numeric user \(nonroot\)"),
    ],
)
def test_root_and_names_are_refused(user: str, message: str) -> None:
    with pytest.raises(RuntimeFailure, match=message) as failure:
        check_non_root(user, "app")
    assert failure.value.reason == "CreateContainerConfigError"
