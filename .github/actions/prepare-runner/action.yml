name: Prepare the runner
description: Let the tests that run as an ordinary user read the checkout and create user namespaces.

runs:
  using: composite
  steps:
    - shell: bash
      run: |
        chmod o+x "$HOME"
        sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0
