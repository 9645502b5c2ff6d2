"""Encodes the objects of large kinds while the process is idle, so that a client's first list finds them in the cache.

``HttpServer`` reports its lists here, and owns the tasks. No response depends on this package, only its speed does.

| module | |
|---|---|
| ``warmer`` | chooses the kinds and forms |
| ``follower`` | lists one kind, and then follows its changes |
| ``idleness`` | lets that work run only while the event loop has nothing else to do |
"""
