"""Leaves out the tests of frameworks that are not installed. Each framework has a file of requirements."""

from importlib.util import find_spec

collect_ignore = [f"test_{framework}.py" for framework in ("airflow", "dagster") if find_spec(framework) is None]
