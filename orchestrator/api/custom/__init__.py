"""Custom resources: turns CustomResourceDefinitions into resources with types and rules like built-in ones. Pure.

Called by ``apiserver``. In reading order:

- ``catalog``: all served kinds, built-in and custom
- ``definition``: the versions of a definition as resources
- ``compiled``: the type and the rules of a version, made when it is used first
- ``object_rules``: the defaults, validation and table rows of a version's objects
- ``value_validation``, ``formats``: validation by the OpenAPI schema
- ``validity``: a compiled test that lets valid objects skip that validation
- ``scaling``: validation of the replicas that the scale subresource reads
- ``normalizing``: pruning, nulls and defaults
- ``expressions``, ``rules``, ``rule_paths``, ``rule_fields``: validation rules in CEL, whose language is in ``api.cel``
- ``printing``: table columns
- ``schema_validation``, ``rule_validation``: validation of the schemas in a definition, and of their rules
- ``structural_validation``, ``topology``: the parts of ``schema_validation`` for structure, and for list and map types
- ``default_validation``: the part of ``schema_validation`` for defaults
- ``definition_validation``: validation of everything else in a definition
- ``schema_warnings``: warnings for schema settings that have no effect

``api.openapi.custom_types`` makes the types for pruning and merging.
"""
