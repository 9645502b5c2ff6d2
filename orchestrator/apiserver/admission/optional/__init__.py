"""The admission plugins that run only if ``--enable-admission-plugins`` names them.

- ``selection``: which plugins the flags of kube-apiserver turn on
- ``plugins``: the table of the optional plugins
- ``pods``, ``services``, ``owner_references``: the plugins, by what they check
"""
