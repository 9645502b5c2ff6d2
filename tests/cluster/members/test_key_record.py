"""The record of key ids in etcd tells outdated keys from current keys."""

import msgspec
import pytest

from orchestrator.cluster.members import key_record
from orchestrator.cluster.members.key_record import build_key_record
from orchestrator.pki.keyring import CLUSTER_CA, KEY_NAMES, TOKENS, Keyring, add_key, create_entry, retire_old_keys

NOW = 1_800_000_000.0


@pytest.fixture
def original():
    return Keyring({name: (create_entry(name, NOW),) for name in KEY_NAMES}, "")


def begin_rotation(keyring, name):
    return add_key(keyring, name, create_entry(name, NOW, rotated=True), NOW)


def rotate(keyring, name):
    return retire_old_keys(begin_rotation(keyring, name), name)


@pytest.mark.parametrize("name", [CLUSTER_CA, TOKENS])
@pytest.mark.parametrize("is_alone", [True, False])
def test_a_retirement_survives_the_record_of_an_outdated_daemon(original, name, is_alone):
    old, new = build_key_record(original), build_key_record(rotate(original, name))
    for stored, own in (old, new), (new, old):
        merged = key_record.merge_key_records(stored, own, is_alone=is_alone)
        assert key_record.trusts_retired_key(old, merged)
        assert not key_record.trusts_retired_key(new, merged)


@pytest.mark.parametrize("name", [CLUSTER_CA, TOKENS])
def test_only_independent_changes_of_a_key_count_as_diverged(original, name):
    def has_diverged(own, stored):
        return key_record.has_diverged(build_key_record(own), build_key_record(stored))

    replaced = msgspec.structs.replace(original, entries=original.entries | {name: (create_entry(name, NOW),)})
    assert has_diverged(original, replaced)
    assert has_diverged(rotate(original, name), rotate(original, name))
    assert not has_diverged(rotate(original, name), original)
    assert not has_diverged(original, begin_rotation(original, name))


def test_only_a_finished_rotation_in_the_published_authorities_counts_as_missed(original):
    rotating, rotated = begin_rotation(original, CLUSTER_CA), rotate(original, CLUSTER_CA)
    assert key_record.shows_missed_rotation(rotated.format_bundle(), original)
    assert not key_record.shows_missed_rotation(rotating.format_bundle(), original)
    assert not key_record.shows_missed_rotation(original.format_bundle(), rotated)
    assert not key_record.shows_missed_rotation("", original)
