"""What is special about single kinds and subresources.

``binding``, ``scale``, ``finalize`` and ``ephemeral`` are rows of ``writes.table``. ``eviction``, ``token`` and
``reviews`` answer requests that store nothing. ``kinds`` says what is checked or reserved before a kind is validated:
``escalation`` for roles, ``services`` with ``allocator`` for cluster addresses and node ports. ``claim_status``
authorizes the parts of a ResourceClaim's status.
"""
