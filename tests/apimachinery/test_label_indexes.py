import random

from orchestrator.apimachinery.label_indexes import LabelIndex, SelectorIndex
from orchestrator.apimachinery.selectors import NOTHING, Selector, parse_label_selector

REQUIREMENTS = ("{}=1", "{}==2", "{}=", "{}!=1", "{} in (1,2)", "{} notin (2,3)", "{}", "!{}", "{}>1", "{}<3")


def test_both_indexes_agree_with_a_scan():
    rng = random.Random(1)
    label_index, selector_index, entries = LabelIndex(), SelectorIndex(), {}
    for _ in range(500):
        labels = {key: rng.choice(("", "1", "2", "3")) for key in rng.sample("abc", rng.randrange(4))}
        text = ",".join(rng.choice(REQUIREMENTS).format(rng.choice("abc")) for _ in range(rng.randrange(4)))
        selector = parse_label_selector(text) if rng.random() < 0.95 else NOTHING
        item, namespace, scope = rng.randrange(20), rng.choice(("", "x")), rng.choice((None, "", "x"))
        if rng.random() < 0.3:
            entries.pop(item, None)
            label_index.discard(item)
            selector_index.discard(item)
        else:
            entries[item] = (labels, namespace), (selector, scope)
            label_index.put(item, labels, namespace)
            selector_index.put(item, selector, scope)
        selected = [key for key, (target, _) in entries.items() if is_selected(*target, selector, scope)]
        selecting = [key for key, (_, query) in entries.items() if is_selected(labels, namespace, *query)]
        assert label_index.select(selector, scope) == selected
        assert selector_index.find_selecting(labels, namespace) == selecting


def is_selected(labels, namespace, selector, scope):
    return scope in (None, namespace) and selector.matches(labels)


def test_shared_labels_add_no_comparisons():
    compared = []

    class RecordingSelector(Selector):
        def matches(self, labels):
            compared.append(labels)
            return super().matches(labels)

    label_index, selector_index = LabelIndex(), SelectorIndex()
    for number in range(20):
        labels = {"a": "shared", "b": str(number), "c": "shared"}
        selector = RecordingSelector(parse_label_selector(f"a=shared,b in ({number},other),c").requirements)
        label_index.put(number, labels)
        selector_index.put(number, selector)
    assert label_index.select(selector) == selector_index.find_selecting(labels) == [19]
    assert len(compared) == 2


def test_requirements_beyond_the_limits_are_still_checked():
    labels = {f"key{number:02}": "1" for number in range(40)}
    index = SelectorIndex()
    index.put("large", parse_label_selector(",".join(f"{key} in (1,2,3)" for key in labels)), "x")
    assert index.find_selecting(labels, "x") == ["large"]
    assert index.find_selecting(labels, "y") == index.find_selecting(labels | {"key39": "4"}, "x") == []
