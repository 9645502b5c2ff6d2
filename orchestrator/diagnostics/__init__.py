"""Finds out why an object is in its state: the root cause in one sentence, and what to do next.

``explain`` begins with the object and follows what it depends on. The functions do no input or output: they are
generators that yield ``ReadObjects`` and receive the objects, so that the command (``cli.verb.why``) and the API server
(``ui.reasons``) run the same code with the rights of whoever asks. Files in reading order: ``search`` (reads and
their drivers), ``diagnosis`` (the entry and its table of kinds), then one file for each kind of cause.
``chain`` and ``fields`` find the writes that led to the state, and ``report`` formats them.
"""
