"""The generated reference is complete and current, and the site has every page."""

import inspect
import pkgutil
import re

import griffe
import pytest

import actors
import podium
from orchestrator.cli.main import index_commands
from orchestrator.cluster.config import FIELDS_BY_YAML_NAME, ClusterConfig, load
from tests.docs.pages import ROOT
from tools.docs import api, commands, committed, settings, site

pytestmark = pytest.mark.slow


def test_each_command_has_a_section():
    page = commands.render_commands()
    assert [each.name for each in index_commands().values() if f"### podium {each.name}\n" not in page] == []
    assert "### podium store snapshot save\n" in page


def test_each_setting_is_listed():
    page = settings.render_settings()
    documents = [{"?": ""}, *({section: {"?": ""}} for section in settings.SECTIONS)]
    keys = [key for document in documents for key in settings.list_alternatives(document)]
    assert [key for key in keys if f"## {key}\n" not in page and f"`{key}`" not in page] == []


def test_each_setting_with_a_structure_has_an_example():
    types = {
        name: ClusterConfig.__annotations__[FIELDS_BY_YAML_NAME.get(name, name)]
        for name in settings.list_alternatives({"?": ""})
    }
    scalar = r"(str|int|bool|Path|tuple\[str, int\])( \| None)?"
    structured = {name for name, annotation in types.items() if not re.fullmatch(scalar, annotation)}
    assert {"images", "kubelet"} <= structured
    assert structured - settings.read_examples().keys() == set()


@pytest.mark.parametrize("name", settings.read_examples())
def test_the_example_of_a_setting_is_accepted(name, tmp_path):
    (tmp_path / "podium.yaml").write_text(settings.read_examples()[name])
    defaults = ClusterConfig(data_dir=tmp_path)
    assert load(tmp_path / "podium.yaml", defaults) != defaults


@pytest.fixture(scope="module")
def packages():
    """The source as mkdocstrings sees it."""
    loader = griffe.GriffeLoader(extensions=griffe.load_extensions(api.PublicNames), search_paths=[ROOT])
    for package in ("actors", "orchestrator", "podium"):
        loader.load(package)
    return loader.modules_collection


def test_the_python_reference_has_each_export_and_module_of_podium():
    pages = "".join(page.read_text() for page in committed.REFERENCE.glob("python/*.md"))
    modules = [module.name for module in pkgutil.iter_modules(podium.__path__) if module.name[0] != "_"]
    paths = [f"podium.{name}" for name in (*modules, *podium.__all__)]
    assert [path for path in paths if f"::: {path}\n" not in pages] == []


def test_the_actor_reference_has_each_export():
    pages = "".join(page.read_text() for page in committed.REFERENCE.glob("actors/*.md"))
    assert [name for name in actors.__all__ if f"::: actors.{name}\n" not in pages] == []


@pytest.mark.parametrize("page", sorted(committed.REFERENCE.glob("*/*.md")), ids=lambda page: page.name)
def test_a_page_of_the_api_links_to_the_source_of_each_class_and_function(page):
    text = page.read_text()
    documented = map(pkgutil.resolve_name, re.findall(r"^::: (\S+)", text, re.MULTILINE))
    files = {inspect.getfile(each) for each in documented if inspect.isclass(each) or inspect.isfunction(each)}
    linked = {str(ROOT / path) for path in re.findall(r"\]\(\.\./\.\./\.\./(\S+\.py)\)", text)}
    assert linked
    assert files <= linked


def test_the_table_of_cluster_has_each_argument_in_order():
    rows = re.findall(r"^\| ``(\w+)`` \|", inspect.getdoc(podium.Cluster), re.MULTILINE)
    assert rows == list(inspect.signature(podium.Cluster).parameters)


@pytest.mark.nightly
def test_the_python_reference_has_inherited_methods_and_descriptions_of_fields(packages):
    assert {"apply", "advance"} <= packages["podium.Cluster"].all_members.keys()
    assert "pulling the image fails" in packages["podium.Behaviour.pull_error"].docstring.value


@pytest.mark.parametrize("name", committed.RENDERERS)
def test_the_committed_page_is_current(name):
    page = (committed.REFERENCE / name).read_text(encoding="utf-8")
    assert page == committed.render_page(name), "run `make reference`"


def test_a_command_lists_its_own_and_its_shared_options():
    page = commands.render_commands()
    sections = dict(section.split("\n", 1) for section in page.split("### podium ")[1:])
    listed = {(command, flag) for command, text in sections.items() for flag in re.findall(r"--[\w-]+", text)}
    assert {("up", "--detach"), ("get", "--namespace"), ("store snapshot restore", "--bump-revision")} <= listed
    assert "| `-n, --namespace NAME` |" in page.partition("### ")[0]


@pytest.mark.parametrize(
    ("page", "link", "on_site"),
    [
        ("docs/guides/page.md", "[the license](../../LICENSE)", "the license (`LICENSE`)"),
        ("docs/guides/page.md", "[start](../index.md#top)", "[start](../index.md#top)"),
        ("docs/guides/page.md", "[web](../../examples/web.yaml)", "[web](../examples/web.yaml.md)"),
        ("docs/guides/page.md", "[all](../../examples/explore/)", "[all](../examples/explore/index.md)"),
        ("docs/guides/page.md", "[news](../../CHANGELOG.md#top)", "[news](../changelog.md#top)"),
        ("CHANGELOG.md", "[manual](docs/index.md)", "[manual](index.md)"),
    ],
)
def test_a_link_leads_to_its_target_on_the_site(page, link, on_site):
    assert site.rewrite_links(link, ROOT / page) == on_site


def test_a_link_to_a_missing_file_fails():
    with pytest.raises(FileNotFoundError, match=r"missing\.py"):
        site.rewrite_links("[gone](../../missing.py)", ROOT / "docs/guides/page.md")


def test_the_navigation_lists_every_page():
    listed = re.findall(r"[\w/-]+\.md$", (ROOT / "mkdocs.yml").read_text(), re.MULTILINE)
    pages = [path.relative_to(ROOT / "docs").as_posix() for path in ROOT.glob("docs/**/*.md")]
    assert sorted(listed) == sorted([*pages, "changelog.md", "examples/index.md"])
