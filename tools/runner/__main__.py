import sys

from tools.runner.command import main
from tools.runner.table import STEPS

sys.exit(main(STEPS, sys.argv[1:]))
