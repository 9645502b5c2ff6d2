"""Scheduling profiles: turns a ``KubeSchedulerConfiguration`` into plugin objects.

| in reading order | |
|---|---|
| ``plugin_points`` | which plugins run at which extension point |
| ``plugin_args`` | the arguments of the built-in plugins |
| ``installed_plugins`` | finds the plugins of installed distributions |
| ``checked_results`` | checks and converts what those plugins return |
| ``builder`` | builds the profiles |
"""
