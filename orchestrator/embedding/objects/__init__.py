"""How the verbs of ``Cluster`` write and follow the objects of a program.

In reading order: ``client_models`` (converts the models of client libraries), ``writing`` (``apply`` and ``patch``),
``selection`` (the arguments of ``list`` and ``watch``), ``watch`` (the result of ``watch``), ``changes``
(for ``settle``).
"""
