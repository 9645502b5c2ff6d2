#!/bin/sh
# Runs the test of each language on a cluster of its own. The first run downloads the libraries and builds for minutes.
cd "$(dirname "$0")" || exit 1
failed=0

test_with() { # TOOL FOLDER COMMAND
    if ! command -v "$1" >/dev/null; then
        echo "$2: not run, because $1 is not installed"
        [ "${CI:-}" != true ] || failed=1
        return
    fi
    if (cd "$2" && podium test -- sh -c "$3"); then echo "$2: passed"; else failed=1; echo "$2: failed"; fi
}

test_with go go "go test ./..."
test_with mvn java "mvn --quiet --batch-mode test"
test_with npm javascript "npm install --silent && npm test --silent"
test_with cargo rust "cargo test --quiet"
exit $failed
