"""How a process uses its memory: garbage collection, free pages and large pages.

``policy`` decides what happens when a burst of work begins and when the process becomes idle. It uses ``collector``
(passes of the garbage collector), ``allocator`` (the C library's heap) and ``large_pages`` (2 MiB pages).
``housekeeper`` is the actor that detects bursts and idle periods. Memory for mailboxes is the actor library's own
concern (``actors/_core/heap.py``).
"""
