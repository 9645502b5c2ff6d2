"""The groups that an image gives its users."""

import pytest

from orchestrator.kubelet.runtime.docker.image_users import ImageAccounts

IMAGE = ImageAccounts(
    tuple(tuple(line.split(":")) for line in ("root:x:0:0::/:/bin/sh", "app:x:1000:1001::/:/bin/sh", "broken")),
    tuple(tuple(line.split(":")) for line in ("root:x:0:", "app:x:1001:", "extra:x:50000:other,app", "broken")),
)


@pytest.mark.parametrize(
    ("user", "primary", "others"),
    [("1000", 1001, (50000,)), ("app", 1001, (50000,)), ("0", 0, ()), ("2000", 0, ()), ("nobody", 0, ())],
)
def test_a_user_is_found_by_name_or_id(user: str, primary: int, others: tuple[int, ...]) -> None:
    assert (IMAGE.primary_group(user), IMAGE.supplementary_groups(user)) == (primary, others)


def test_an_image_without_accounts_has_no_groups() -> None:
    assert (ImageAccounts().primary_group("1000"), ImageAccounts().supplementary_groups("1000")) == (0, ())
