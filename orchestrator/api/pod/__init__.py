"""Defaults, validation and warnings of pod specs, for pods and every kind that has a pod template. Pure.

Called by ``api.groups``. In reading order:

- Preparation: ``defaults``, ``label_keys`` (``matchLabelKeys``), ``app_armor`` (annotations become fields), ``qos``.
- The pod: ``validation`` (the entry point), ``annotations``, ``resources``, ``placement_validation``,
  ``security_validation``, ``os_validation``, ``sysctl_validation``, ``part_validation`` (DNS and resource claims),
  ``size_limits``.
- Containers: ``container_validation``, ``environment_validation``, ``field_references``, ``resource_validation``,
  ``restart_validation``.
- Volumes: ``volumes/``.
- Later writes: ``update_validation``, ``status_validation``, ``container_status_validation``.
- Warnings: ``deprecations``.
- For clients: ``selection`` (the pods of a workload).
"""
