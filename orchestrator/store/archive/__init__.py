"""The long-term history: every committed change, recorded in files that are separate from the store's.

The store does not depend on this package or wait for it: the recorder fetches changes from time to time, and asks for
nothing while a write is under way. The API server reads from it what the store has compacted. Like the store it knows
no Kubernetes kinds. It imports ``actors`` and the store's protocol. The modules in reading order:

- ``retention``: the limits of age and size
- ``protocol``, ``recorder``: the messages, and the actor that handles them
- ``unrecorded``: reads the changes that could not be written yet from the store
- ``files``: the folder of segments: which one has a revision, and which are removed
- ``segment``, ``blocks``: one file, and its compressed and encrypted parts
"""
