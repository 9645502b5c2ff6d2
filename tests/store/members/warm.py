"""Imports the modules of a member in the fork server, which saves each member a second at its start."""

import orchestrator.cli.main
import orchestrator.cli.store.serve
import orchestrator.cluster.keys
import orchestrator.cluster.membership
import orchestrator.store.etcd_api.server
import orchestrator.store.log.sqlite_log
import orchestrator.store.store  # noqa: F401
