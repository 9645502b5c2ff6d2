"""The behaviour of single kinds and subresources, beyond the common paths of reads and writes.

- ``binding``, ``scale``, ``ephemeral`` and ``resize`` implement writes to subresources.
- ``eviction``, ``token`` and ``reviews`` handle requests that store no object of their own.
- ``kinds`` lists what is checked or reserved before a kind is validated: ``escalation`` for roles; ``services`` with
  ``families`` and ``allocator`` for cluster addresses and node ports; ``signing_requests`` and ``pod_certificates`` for
  certificate requests; ``devices`` and ``claim_status`` for dynamic resource allocation; ``policy_parameters`` for
  admission policies; ``tls_secrets`` for key pairs; ``mandatory_flows`` for flow control.
"""
