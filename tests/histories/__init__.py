"""A restart changes nothing: seeded histories of edits, after which every component starts again.

``objects`` and ``network_objects`` draw objects, and ``edits`` draws and performs a history. ``simulation`` plays the
history, and compares the ``state`` around the restart. ``network`` runs the network components without sockets.
``python -m tests.histories SEED`` shortens a failing history.
"""
