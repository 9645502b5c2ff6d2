"""Tests the tests by planting bugs. docs/development/simulations.md is the manual.

``patches`` runs handwritten bugs against the simulations. ``draw`` runs random bugs against pytest's tests, and uses
``edits`` (the possible bugs), ``switch`` (turns a bug on in memory), ``runner`` (the process that runs the tests),
``record`` (which tests reach which bugs) and ``trials`` (decides whether a bug is caught).
"""
