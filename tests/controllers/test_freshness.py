"""Expected writes are forgotten when nothing waits for them any more."""

from types import SimpleNamespace

import pytest

from orchestrator.client.kinds import PODS, SECRETS
from orchestrator.controllers.framework.freshness import PRUNE_KEYS, FreshnessTracker


@pytest.fixture
def caches():
    return {kind.label: SimpleNamespace(revision=1) for kind in (PODS, SECRETS)}


def test_the_keys_of_deleted_objects_do_not_accumulate(caches):
    tracker = FreshnessTracker(None, PODS, caches)
    tracker.expect("waiting", SECRETS, 2)
    for revision in range(2, 10 * PRUNE_KEYS):
        tracker.expect(f"deleted-{revision}", PODS, revision)
        caches["pods"].revision = revision
    assert "waiting" in tracker.list_unconfirmed_keys()
    assert len(tracker.list_unconfirmed_keys()) < 3 * PRUNE_KEYS


def test_a_key_waits_only_for_the_caches_that_remain_and_lack_its_write(caches):
    tracker = FreshnessTracker(None, PODS, caches)
    for key, kind, revision in (("both", PODS, 2), ("both", SECRETS, 2), ("secret", SECRETS, 2), ("cached", PODS, 1)):
        tracker.expect(key, kind, revision)
    tracker.forget_kind("secrets")
    assert tracker.list_unconfirmed_keys() == ["both"]
