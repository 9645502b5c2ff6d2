"""Fails every call of short stories, one call in each run. docs/development/failed-calls.md describes the sweep.

In reading order: ``stories/``, ``calls`` (counts and fails calls), ``story_cluster`` (the cluster in which a story
plays), ``snapshot`` (what two runs must agree on), ``runs`` (plays and judges), ``required`` (what must be failed).
"""
