"""The defaults, validation and table columns of the built-in kinds, by API group. Pure.

``api.rules`` finds the ``Rules`` of a kind here. ``scheduling`` is a short example to read first.

- The core group: ``core/``.
- Workloads: ``apps/``, ``batch`` with ``job_policies`` and ``job_status``, ``autoscaling``, ``policy``. They share
  ``workload_rules``, ``workload_validation`` and ``workload_status``.
- Networking: ``networking`` with ``networking_validation``, ``endpoint_slices``.
- Nodes, devices and storage: ``scheduling``, ``runtime_class``, ``resource`` with ``devices/``, ``storage``.
- Access control: ``rbac``, ``certificates``, ``flowcontrol``.
- Admission: ``admissionregistration`` (webhooks) and ``admission_policies``, which share ``admission_rules``.
- The control plane: ``apiextensions``, ``apiregistration``, ``coordination``, ``storagemigration``.
"""
