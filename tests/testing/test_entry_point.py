"""The plugin has no effect on a project that does not use it, and can be loaded in each of pytest's ways."""

import os
import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow
OWN_SEED = "def pytest_addoption(parser):\n    parser.getgroup('own').addoption('--seed', default='mine')\n"
ALIAS = "orchestrator.testing.plugin"
HAS_PLUGIN = "def test_it(pytestconfig):\n    assert pytestconfig.getoption('--podium-seed') == 7\n"


def run_pytest(folder, files, *arguments, autoload=False):
    """Run pytest with only the plugins that ``arguments`` name. ``-p podium`` loads the entry point."""
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "" if autoload else "1", "PYTEST_ADDOPTS": ""}
    command = [sys.executable, "-m", "pytest", "-q", "-Werror", *arguments]
    result = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    return result.stdout + result.stderr


def test_a_project_keeps_its_own_fixtures_marks_and_options(tmp_path):
    plugin = "import pytest\n@pytest.fixture(name='cluster', scope='session')\ndef own(): return 'mine'\n"
    tests = """
import gc, sys, pytest
THRESHOLD = gc.get_threshold()
@pytest.fixture
def kubeconfig(): return "mine"
@pytest.mark.cluster("redis", version="any")
def test_it(cluster, kubeconfig, pytestconfig):
    assert cluster == kubeconfig == pytestconfig.getoption("--seed") == "mine"
    assert not {"actors", "orchestrator", "podium"} & set(sys.modules)
    assert THRESHOLD == gc.get_threshold()
"""
    files = {"own.py": plugin, "deep/conftest.py": OWN_SEED, "deep/test_it.py": tests}
    assert "1 passed in" in run_pytest(tmp_path, files, "-p", "own", "-p", "podium")


def test_the_seed_of_a_project_does_not_seed_clusters(tmp_path):
    tests = "def test_it(cluster, pytestconfig):\n    assert pytestconfig.getoption('--seed') == '7'\n"
    files = {"conftest.py": OWN_SEED, "test_it.py": tests}
    assert "1 passed in" in run_pytest(tmp_path, files, "-p", "podium", "--seed", "7")


@pytest.mark.parametrize(("package", "file"), [("actors", "actors.py"), ("orchestrator", "orchestrator/__init__.py")])
def test_a_hidden_package_fails_only_the_tests_that_need_it(tmp_path, package, file):
    tests = f"from {package} import MINE\ndef test_other(): pass\ndef test_cluster(cluster): pass\n"
    output = run_pytest(tmp_path, {file: "MINE = 1", "podium.py": "", "test_it.py": tests}, "-p", "podium")
    assert f"_\n{tmp_path / file} hides Podium's package '{package}', so rename it" in output
    assert "1 passed, 1 error" in output


@pytest.mark.parametrize("plugins", [["podium"], [ALIAS], [ALIAS, "podium"], ["podium", ALIAS], ["no:podium", ALIAS]])
def test_the_plugin_loads_by_either_name(tmp_path, plugins):
    arguments = [f"-p{name}" for name in plugins]
    assert "1 passed in" in run_pytest(tmp_path, {"test_it.py": HAS_PLUGIN}, *arguments, "--podium-seed", "7")


@pytest.mark.parametrize("arguments", [[], ["-ppodium"]])
def test_a_conftest_loads_the_plugin(tmp_path, arguments):
    files = {"conftest.py": f"pytest_plugins = [{ALIAS!r}]", "test_it.py": HAS_PLUGIN}
    assert "1 passed in" in run_pytest(tmp_path, files, *arguments, "--podium-seed=7")


def test_the_plugin_can_be_disabled(tmp_path):
    output = run_pytest(
        tmp_path, {"test_it.py": "def test_it(cluster): pass"}, "-pno:podium", "-pno:asyncio", autoload=True
    )
    assert "fixture 'cluster' not found" in output


@pytest.mark.parametrize("option", ["--seed=7", "--podium-seed=7"])
def test_the_plugin_of_the_actor_library_has_the_same_seed(tmp_path, option):
    files = {"test_it.py": HAS_PLUGIN + "    assert pytestconfig.getoption('--seed') == 7\n"}
    plugins = ["-ppodium", "-pasyncio", "-pactors.testing.plugin", "-oasyncio_default_fixture_loop_scope=function"]
    assert "1 passed in" in run_pytest(tmp_path, files, *plugins, option)
