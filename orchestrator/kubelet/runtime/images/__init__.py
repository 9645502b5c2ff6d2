"""The built-in images, which run on every runtime without a registry.

``web`` is the program of ``podium/web``, a script that uses only the standard library. For the runtimes that need real
images, ``archive`` builds them from the programs of this machine, which ``host_files`` finds.
"""
