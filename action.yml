name: Podium test
description: Run a command against a throwaway Kubernetes cluster, and upload the cluster's logs if the command fails.

inputs:
  run:
    description: The Bash script to run. KUBECONFIG points to the cluster, and podium is on the PATH.
    default: ""
  explore:
    description: In place of run, the arguments of podium explore. The report is uploaded as the artifact of logs-artifact.
    default: ""
  runtime:
    description: What runs the pods (docker, process or simulated).
    default: docker
  nodes:
    description: The number of nodes.
    default: "1"
  kind:
    description: If true, the script creates its own clusters with a program kind that runs Podium. Runtime and nodes do not apply.
    default: "false"
  working-directory:
    description: The directory in which the script runs.
    default: .
  logs-artifact:
    description: The name of the artifact with the logs of a failed run. Give each job of a matrix its own name.
    default: podium-logs

runs:
  using: composite
  steps:
    - id: python
      uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
      with:
        python-version: "3.14"
        update-environment: false
    - id: install
      name: Install Podium
      shell: bash
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
      run: |
        home="$RUNNER_TEMP/podium"
        if [ ! -e "$home/bin/podium" ]; then
          mkdir -p "$home/bin"
          # On a self-hosted runner, Python is not in the directory for which it was built, and misses its library.
          prepare=:
          if ! "$PYTHON" -c 'import ssl, venv' 2>/dev/null; then
            printf -v prepare 'export LD_LIBRARY_PATH=%q${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}' "${PYTHON%/bin/*}/lib"
          fi
          eval "$prepare"
          "$PYTHON" -m venv "$home/venv"
          "$home/venv/bin/pip" install --quiet --constraint "$GITHUB_ACTION_PATH/requirements.lock" "$GITHUB_ACTION_PATH"
          printf '#!/usr/bin/env bash\n%s\nexec %q "$@"\n' "$prepare" "$home/venv/bin/podium" > "$home/bin/podium"
          chmod +x "$home/bin/podium"
          echo "$home/bin" >> "$GITHUB_PATH"
        fi
    - if: ${{ (inputs.run == '') == (inputs.explore == '') }}
      shell: bash
      run: echo "::error::Give either the input run or the input explore." && exit 2
    - if: ${{ inputs.explore != '' }}
      name: Permit user namespaces
      shell: bash
      run: |
        setting=kernel.apparmor_restrict_unprivileged_userns
        [ "$(sysctl -n "$setting" 2>/dev/null)" = 1 ] || exit 0
        # GitHub discards its runners after a job. The settings of any other machine are left to its owner.
        if [ "$RUNNER_ENVIRONMENT" != github-hosted ] || ! sudo -n sysctl "$setting=0"; then
          echo "::warning::Unless you set $setting=0, podium explore runs one plan at a time, and --deployment fails."
        fi
    - id: explore
      if: ${{ inputs.explore != '' }}
      name: Explore the operator
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        PODIUM_ARGUMENTS: ${{ inputs.explore }}
      run: eval 'podium explore --output "$RUNNER_TEMP/podium-explore"' "$PODIUM_ARGUMENTS"
    - if: ${{ !cancelled() && steps.explore.outcome != 'skipped' }}
      uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
      with:
        name: ${{ inputs.logs-artifact }}
        path: ${{ runner.temp }}/podium-explore
    - id: test
      if: ${{ inputs.run != '' }}
      name: Run the script
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        PODIUM_SCRIPT: ${{ inputs.run }}
        PODIUM_RUNTIME: ${{ inputs.runtime }}
        PODIUM_NODES: ${{ inputs.nodes }}
        PODIUM_KIND: ${{ inputs.kind }}
      run: |
        options=(--runtime "$PODIUM_RUNTIME" --nodes "$PODIUM_NODES")
        [ "$PODIUM_KIND" != true ] || options=(--kind)
        podium test "${options[@]}" -- bash -s <<'SCRIPT'
        bash -eo pipefail -c "$PODIUM_SCRIPT" < /dev/null && exit
        code=$?
        podium logs --export "$RUNNER_TEMP/podium-logs.tar.gz"
        exit "$code"
        SCRIPT
    - if: ${{ failure() && steps.test.outcome == 'failure' }}
      uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
      with:
        name: ${{ inputs.logs-artifact }}
        path: ${{ runner.temp }}/podium-logs.tar.gz
