#!/bin/sh
# Runs the targets of `make help` that no other step runs, at a small size, in a clone of the last commit.
set -eux
unset JUNIT
work=$(mktemp -d)
git clone --quiet . "$work/podium"
cd "$work/podium"
export PODIUM_DATA_DIR="$work/data" KUBECONFIG="$work/data/kubeconfig"
trap 'make down; rm -rf "$work"' EXIT

make help
make install
make up
.venv/bin/podium get deployment web
make down

make install-dev
make precheck ARGS=--list SINCE=HEAD
make test-slow ARGS=tests/simulations
make test-e2e ARGS=tests/cli/test_service.py
make test-full ARGS=simulate-remoting
make release-check ARGS=--list
make fuzz-selectors ARGS="--seconds 5"

# The generated files are current.
make format
make reference
make cri
make lock
make ui
git diff --exit-code

make medium-list ARGS=tests/terminal
make clean
test ! -e .venv
