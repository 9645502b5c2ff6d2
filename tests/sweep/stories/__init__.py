"""The stories of the sweep. Each step changes something, and ``reach`` waits for what must follow."""

from tests.sweep.stories import accounts, batch, nodes, pods, services, storage, workloads
from tests.sweep.stories.story import STORIES

__all__ = ["STORIES", "accounts", "batch", "nodes", "pods", "services", "storage", "workloads"]
