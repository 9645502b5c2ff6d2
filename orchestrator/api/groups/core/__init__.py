"""The rules of the core group, one module for each family of kinds. ``rules`` collects them.

- Pods: ``pods``, ``pod_table``, ``replication``. Pod specs are validated in ``api.pod``.
- Services: ``services``, ``service_validation``, ``endpoints_validation``, ``service_table``.
- Volumes: ``volumes``, ``claim_validation``, ``persistent_sources``, ``persistent_warnings``.
- Other kinds: ``config``, ``namespaces``, ``nodes``, ``events``, ``quota``, ``components``.
- Shared: ``resource_names`` (names of compute resources), ``warnings`` (for pods and Services).
"""
