"""A census of the structures that grow with past events: ``python -m tests.census``."""
