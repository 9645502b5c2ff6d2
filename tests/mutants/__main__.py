import sys

from tests.mutants.patches import main

sys.exit(main())
