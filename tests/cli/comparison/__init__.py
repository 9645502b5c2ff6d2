"""Runs generated command lines with kubectl and with ``podium`` on equal objects, and compares the outcomes.

In reading order: ``objects`` (what each line finds), ``sites`` (clusters that return to those objects), ``lines``
(the generator), ``outcomes``, ``known`` (the intended differences), ``__main__`` (compares and records),
``test_replay`` (replays the recording without kubectl).
"""
