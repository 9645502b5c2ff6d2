"""Chooses among remedies: ``pull_errors`` by the error of a pull, ``node_changes`` by trying the change of a node."""
