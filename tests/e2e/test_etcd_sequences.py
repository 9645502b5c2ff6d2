"""Procedures of the manual that follow each other on a real etcd."""

import pytest

from tests.operations.etcd_sequences import run_seed, start_site

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]


@pytest.mark.parametrize("steps", ["join move recover", "move join back_up restore join remove"])
def test_the_members_equal_the_model_after_a_change_of_the_store(tmp_path, steps):
    with start_site(tmp_path, 0, on_etcd=False) as site:
        for step in steps.split():
            site.perform(step)


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_a_random_sequence_equals_the_model(seed):
    run_seed(seed)


@pytest.mark.nightly
def test_the_removal_of_keys_leaves_a_store_that_opens(tmp_path):
    with start_site(tmp_path, 0, on_etcd=False, is_encrypted=True) as site:
        for step in "move", "back_up", "remove_key", "undo", "restore", "move", "undo":
            site.perform(step)
