"""``python -m actors``: inspects and repairs stored actors."""

import sys

from actors.admin.cli import main

if __name__ == "__main__":
    sys.exit(main())
