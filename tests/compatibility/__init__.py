"""Checks that a program that follows the manual of the last release keeps working: ``make test-compatibility``.

``tree`` puts that manual and its examples beside the current code, and ``recorder`` collects the outcomes of their
tests. ``names`` and ``python_names`` describe what the manual shows. ``breaks`` compares what fails or is missing with
the intended breaks of ``breaks.toml``.
"""
