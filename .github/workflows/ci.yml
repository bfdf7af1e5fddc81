# Runs .ci/run for every change. A manual run can select the extended tests instead.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      extended:
        description: Run the extended tests
        type: boolean

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.extended && 180 || 90 }}
    container:
      # .ci/run installs Debian 12 packages, and some tests need root.
      image: node:26-bookworm
      # Tests create network, mount and PID namespaces. --init reaps orphaned processes.
      options: --privileged --init --shm-size=1g --ulimit nofile=65536:65536
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build the previous release from the history.
          fetch-depth: 0
          persist-credentials: false
      # git and Wine refuse folders that belong to another user.
      - run: chown -R root:root "$GITHUB_WORKSPACE" "$HOME"
      # The tests install programs from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-version: 2.9.0-0
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run ${{ inputs.extended && 'extended' || '' }}
