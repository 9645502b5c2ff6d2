"""``python -m orchestrator.daemon``: what ``podium up --detach`` starts."""

import sys

from orchestrator.daemon.process import main

sys.exit(main())
