#!/bin/sh
# Installs the wheels of a directory outside the checkout, and runs a pod: check_wheels.sh DIRECTORY [TAG]
# With a tag, the wheels must have the tag's version, which must be that of a release.
set -eux
wheels=$(realpath "$1") tag=${2:-}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
unset PYTHONPATH
export PIP_QUIET=1 PIP_DISABLE_PIP_VERSION_CHECK=1
python3 -m venv venv
PATH=$work/venv/bin:$PATH

pip install --no-compile "$wheels"/podium-*.whl "$wheels"/podium_actors-*.whl
if [ -n "$tag" ]; then
    test "$(podium --version)" = "podium ${tag#v}"
    test "${tag%.dev*}" = "$tag"
fi

# Each distribution keeps working when the other distribution is removed.
pip uninstall --yes podium-actors
podium test --runtime process -- sh -ec '
    podium run hello --image=podium/sh --restart=Never --command -- expr 6 "*" 7
    podium wait pod/hello "--for=jsonpath={.status.phase}=Succeeded" --timeout=2m
    podium logs hello | grep -x 42'

cat >start_worker.py <<'PYTHON'
from actors import System

if __name__ == "__main__":
    with System.start() as system:
        system.spawn_node("worker")
PYTHON
pip install "$wheels"/podium_actors-*.whl
pip uninstall --yes podium
python start_worker.py
python -m actors --help | grep "Inspect and repair"

pip uninstall --yes podium-actors
pip install --no-deps --target vendor "$wheels"/podium_actors-*.whl
PYTHONPATH=vendor python start_worker.py
