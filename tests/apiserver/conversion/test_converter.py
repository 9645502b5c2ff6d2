"""Many objects share a review, within the limits of the client."""

import pytest

from orchestrator.apiserver.conversion.converter import MAX_OBJECTS, MAX_REVIEW_BYTES, split_into_reviews


@pytest.mark.parametrize(
    ("sizes", "lengths"),
    [
        ([], []),
        ([1], [1]),
        ([10] * (2 * MAX_OBJECTS + 1), [MAX_OBJECTS, MAX_OBJECTS, 1]),
        ([MAX_REVIEW_BYTES // 2] * 5, [2, 2, 1]),
        ([10, 2 * MAX_REVIEW_BYTES, 10, 10], [1, 1, 2]),
    ],
)
def test_a_review_has_a_bounded_size(sizes: list[int], lengths: list[int]) -> None:
    batches = list(split_into_reviews(sizes))
    assert [len(batch) for batch in batches] == lengths
    assert [index for batch in batches for index in batch] == list(range(len(sizes)))
