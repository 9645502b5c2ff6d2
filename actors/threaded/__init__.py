"""Event loops in threads of their own, for programs that are not async all the way.

``loop_thread`` keeps an async context manager open in a thread, also for the blocking form of Podium's cluster.
``system`` has ``System.start`` and its refs.
"""
