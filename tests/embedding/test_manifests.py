import pytest

from orchestrator.embedding.manifests import ManifestError, load_objects


@pytest.mark.parametrize("name", ["", '""'])
def test_an_empty_name_is_reported_with_its_line(name):
    with pytest.raises(ManifestError, match=r"line 4: metadata\.name of the ConfigMap is empty"):
        list(load_objects(f"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n"))


def test_an_empty_namespace_counts_as_not_set():
    [obj] = load_objects("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\n  namespace:\n")
    assert obj["metadata"] == {"name": "a"}
