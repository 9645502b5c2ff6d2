"""Selects a release's tests by folder and mark, so that the same rules serve every release."""

from dataclasses import dataclass

IN_CI = "not (nightly or operators or engines or vm)"
WITHOUT_TOOLS = f"{IN_CI} and not e2e"
EXAMPLE_OPTIONS = (
    *("-p", "no:hypothesispytest"),
    *("-W", "ignore::ResourceWarning", "-W", "ignore::pytest.PytestUnraisableExceptionWarning"),
)


def locate_policy_tests(*names):
    """Up to 0.5.0, these modules were directly in ``tests/``."""
    return [f"{folder}/test_{name}" for folder in ("tests", "tests/policy") for name in names]


PUBLIC_TESTS = (
    *("tests/actors", "tests/embedding", "tests/testing", "tests/cli"),
    *locate_policy_tests("aliases.py", "podium.py", "public_api.py"),
)
REPOSITORY_TESTS = (
    *locate_policy_tests("architecture.py", "dependencies.py", "imports.py", "message_types.py", "mutants.py"),
    *locate_policy_tests("private_names.py", "task_creation.py"),
    *locate_policy_tests("podium.py::test_only_a_version_with", "public_api.py::test_each_member_of_cluster_is_listed"),
    *("tests/mutants", "tests/actors/test_imports.py", "tests/testing/test_documentation.py"),
    "tests/docs/test_reference.py",
)
"""These never run, because they compare the source with lists, patches and pages that must change with the source."""


@dataclass(frozen=True)
class Selection:
    """One run of pytest."""

    paths: tuple[str, ...]
    marks: str


SELECTIONS = {
    # CI runs the current form of each unchanged test anyway. The gate of a release also runs the released form.
    "examples": Selection(("examples",), f"{IN_CI} and not unchanged"),
    "unchanged-examples": Selection(("examples",), f"{IN_CI} and unchanged"),
    "manual": Selection(
        (
            "tests/docs",
            "tests/actors/test_docs.py",
            "tests/actors/test_examples.py",
            "tests/controllers/test_examples.py",
        ),
        IN_CI,
    ),
    "public": Selection(PUBLIC_TESTS, f"{WITHOUT_TOOLS} and not unchanged"),
    "unchanged": Selection(PUBLIC_TESTS, f"{WITHOUT_TOOLS} and slow and unchanged"),
    "unit": Selection(("tests",), f"{WITHOUT_TOOLS} and not slow"),
}
DEFAULT_SELECTIONS = ("examples", "manual", "public")
