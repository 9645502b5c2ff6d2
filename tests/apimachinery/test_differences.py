from orchestrator.apimachinery.differences import MAX_REFUSED_CHANGES, format_refused_changes


def test_refused_changes_show_a_new_order_of_named_items():
    items = [{"name": "a"}, {"name": "b"}]
    assert format_refused_changes(items, items[::-1], "env") == "\n  env[0].name: a -> b\n  env[1].name: b -> a"


def test_refused_changes_beyond_the_limit_are_left_out():
    lines = format_refused_changes([], list(range(100)), "args").splitlines()[1:]
    assert lines[MAX_REFUSED_CHANGES:] == ["  ..."]
