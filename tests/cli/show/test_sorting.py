from orchestrator.cli.show.sorting import build_sort_key


def test_quantities_sort_by_amount_and_missing_values_come_first() -> None:
    objects = [{"m": "1Gi"}, {"m": "500Mi"}, {}, {"m": "2G"}]
    assert sorted(objects, key=lambda obj: build_sort_key(".m", obj)) == [{}, {"m": "500Mi"}, {"m": "1Gi"}, {"m": "2G"}]


def test_strings_sort_alphabetically() -> None:
    assert sorted([{"n": "b"}, {"n": "a"}], key=lambda obj: build_sort_key("{.n}", obj)) == [{"n": "a"}, {"n": "b"}]
