"""Copies of other clusters, for experiments such as ``podium fork``.

In reading order: ``recorded`` (restores a dump or replays an audit log), ``dump`` (the objects of the original),
``restoring`` (copies every object, and keeps pods on their nodes), ``inventory`` (what a copy must have), ``stored``
(writes what no request can set), ``containers`` (which pods resume), ``devices`` (keeps the allocations of
ResourceClaims), ``outlines`` (reads pods cheaply), ``settling`` (waits for evictions and starting pods), ``forking``
(compares the copy before and after).
"""
