"""Decides whether a run shows a bug. All modules are pure.

- What is compared: ``masking`` (objects in a comparable form), ``reference`` (what the good runs agree on)
- After each step: ``objects`` (their fields), ``relations`` (of the values that differ between runs), ``counts`` (of
  creations and deletions)
- For particular runs: ``baseline`` (without faults), ``updates`` (against a fresh creation), ``crashes`` (in the
  operator's output), ``upgrade`` (why pods were replaced)
"""
