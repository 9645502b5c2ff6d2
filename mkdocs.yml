# The configuration of Zensical. Build the site with `make docs`, which prepares the pages first.
site_name: Podium
site_description: Kubernetes in Python, for local development, tests and simulations
use_directory_urls: false

validation:
  invalid_links: true
  invalid_link_anchors: true

theme:
  font: false
  features: [navigation.tabs, navigation.sections, navigation.footer, toc.integrate, content.code.copy, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}

extra_css: [stylesheets/manual.css]

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [../..]  # Zensical runs in .cache/docs.
          options:
            extensions: [tools.docs.api]
            preload_modules: [actors, orchestrator]
            docstring_style: null
            filters: ["!^_"]
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            line_length: 88
            show_bases: false
            show_if_no_docstring: true
            show_root_heading: true
            show_signature_annotations: true
            show_source: false
            show_symbol_type_heading: true

markdown_extensions:
  - tables
  - pymdownx.highlight: {line_spans: __span}
  - pymdownx.superfences
  - toc: {permalink: true}

nav:
  - Introduction: index.md
  - Getting started:
      - getting-started/installation.md
      - getting-started/tour.md
      - getting-started/run-containers.md
      - getting-started/test-an-operator.md
      - getting-started/find-operator-bugs.md
      - getting-started/simulate-a-large-cluster.md
      - getting-started/build-with-actors.md
  - Guides:
      - Develop locally:
          - guides/clusters.md
          - guides/kind.md
          - guides/deploy.md
          - guides/images.md
          - guides/expose-services.md
          - guides/storage.md
          - guides/docker-desktop.md
          - guides/diagnose.md
          - guides/history.md
      - Test and simulate:
          - guides/pytest.md
          - guides/explore.md
          - guides/podium-test.md
          - guides/switch.md
          - guides/kubernetes-versions.md
          - guides/embedding.md
          - guides/real-containers.md
          - guides/launchers.md
          - guides/faults.md
          - guides/delays.md
          - guides/simulation.md
          - guides/benchmark.md
          - guides/traces.md
      - Extend Podium:
          - guides/write-a-controller.md
          - guides/configure-the-scheduler.md
      - Operate a cluster:
          - guides/runbook.md
          - guides/configure-nodes.md
          - guides/monitoring.md
          - guides/backup.md
          - guides/high-availability.md
          - guides/certificates.md
          - guides/authentication.md
          - guides/external-etcd.md
      - Use the actor library:
          - guides/actors.md
          - guides/durable-state.md
          - guides/actor-databases.md
          - guides/stored-actors.md
          - guides/jobs.md
          - guides/actors-in-services.md
  - Concepts:
      - concepts/runtimes.md
      - concepts/daemon.md
      - concepts/nodes.md
      - concepts/recovery.md
      - concepts/networking.md
      - concepts/api-server.md
      - concepts/store.md
      - concepts/virtual-time.md
      - concepts/security.md
  - Reference:
      - reference/setups.md
      - reference/differences.md
      - guides/node-image.md
      - reference/commands.md
      - reference/command-behaviour.md
      - reference/settings.md
      - reference/pytest-plugin.md
      - reference/faults.md
      - reference/explore.md
      - reference/actor-semantics.md
      - reference/supported-systems.md
      - reference/networking.md
      - reference/cluster-dns.md
      - reference/pod-fields.md
      - reference/process-pod-limits.md
      - reference/devices.md
      - reference/volumes.md
      - reference/certificates.md
      - reference/access.md
      - reference/limits.md
      - reference/metrics.md
      - reference/daemon-log.md
      - reference/feature-gates.md
      - reference/conformance.md
      - reference/controller-differences.md
      - reference/store-maintenance.md
      - reference/store-formats.md
      - reference/glossary.md
  - Python API:
      - reference/python-api.md
      - reference/python/cluster.md
      - reference/python/blocking-cluster.md
      - reference/python/results.md
      - reference/python/behaviours.md
      - reference/python/controllers.md
      - reference/python/faults.md
      - reference/python/testing.md
      - reference/python/scheduler.md
      - reference/python/config.md
      - Actor library:
          - reference/actors-api.md
          - reference/actors/actors.md
          - reference/actors/systems.md
          - reference/actors/supervision.md
          - reference/actors/durability.md
          - reference/actors/patterns.md
          - reference/actors/monitoring.md
          - reference/actors/errors.md
          - reference/actors/testing.md
  - Troubleshooting: troubleshooting.md
  - Examples: examples/index.md
  - Comparison: comparison.md
  - Changelog: changelog.md
  - Development:
      - development/documentation.md
      - development/recipes.md
      - development/add-a-controller.md
      - development/kubernetes-releases.md
      - development/simulations.md
      - development/failed-calls.md
      - Design decisions:
          - designs/0002-what-mail-costs.md
          - designs/0003-expressions.md
          - designs/0004-incarnations.md
