"""The names of images at mirrors."""

import pytest

from orchestrator.kubelet.runtime.docker.mirrors import mirror_names, qualify_image_name


@pytest.mark.parametrize(
    ("image", "full"),
    [
        ("nginx", "docker.io/library/nginx"),
        ("nginx:1", "docker.io/library/nginx:1"),
        ("team/app", "docker.io/team/app"),
        ("index.docker.io/nginx", "docker.io/library/nginx"),
        ("localhost/app", "localhost/app"),
        ("quay.io/app@sha256:00", "quay.io/app@sha256:00"),
    ],
)
def test_a_name_is_completed(image: str, full: str) -> None:
    assert qualify_image_name(image) == full


def test_mirrors_keep_the_path_of_the_image() -> None:
    mirrors = {"docker.io": ["one:5000", "two/hub"], "*": ["all"]}
    assert mirror_names("nginx:1", mirrors) == ["one:5000/library/nginx:1", "two/hub/library/nginx:1"]
    assert mirror_names("quay.io/team/app", mirrors) == ["all/team/app"]
    assert mirror_names("quay.io/team/app", {}) == []
