"""Fuzzing of Podium's own parsers.

``targets`` has one function for each parser, and ``seeds`` the inputs to start from. ``test_targets`` runs the targets
on seeded mutations in CI. ``python -m tests.fuzz`` runs them under atheris, which is guided by coverage.
"""
