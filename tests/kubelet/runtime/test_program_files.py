"""The files of the machine that the program of an image makes visible."""

from orchestrator.kubelet.runtime.process.isolation.program_files import find_program_files


def create_files(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)


def test_a_package_that_setuptools_has_installed_as_editable_is_visible(tmp_path):
    finder = f"MAPPING: dict[str, str] = {{'app': '{tmp_path}/project/app'}}"
    files = {"venv/bin/app": "", "venv/pyvenv.cfg": "", "project/app/__init__.py": "", "project/.env": ""}
    create_files(tmp_path, files | {"venv/lib/python3.12/site-packages/__editable___app_1_finder.py": finder})
    paths = find_program_files([f"{tmp_path}/venv/bin/app"], [tmp_path])
    assert paths == {tmp_path / "venv", tmp_path / "venv/bin/app", tmp_path / "project/app"}


def test_a_script_without_a_suffix_sees_its_directory(tmp_path):
    create_files(tmp_path, {"tools/run": "#!/bin/sh\n"})
    assert tmp_path / "tools" in find_program_files([f"{tmp_path}/tools/run"], [tmp_path])


def test_a_home_directory_is_no_project(tmp_path):
    create_files(tmp_path, {"package.json": "", "tools/run.py": ""})
    paths = find_program_files(["missing", f"{tmp_path}/tools/run.py"], [tmp_path])
    assert paths == {tmp_path / "tools", tmp_path / "tools/run.py"}


def test_of_the_variables_in_a_command_only_search_paths_are_visible(tmp_path):
    create_files(tmp_path, {"library/module": "", "data/secret": ""})
    argv = ["missing", f"PYTHONPATH={tmp_path}/library:/missing", f"DATA={tmp_path}/data"]
    assert find_program_files(argv, [tmp_path]) == {tmp_path / "library"}
