name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    container:
      image: node:24-bookworm
      # The tests create network namespaces and run containers. Their nodes need cgroups below the host's root cgroup.
      options: --privileged --init --cgroupns=host
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.25"
          cache: false
      - uses: actions/cache@v4
        with:
          path: ~/.cache/troupe
          key: programs-${{ hashFiles('dev-cluster/programs/**', 'test/support/frr/frr-k8s/**') }}
      - run: .ci/run

  dockerfile:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build --tag troupe.invalid/troupe .
      - run: docker run --rm --user 65534 --cap-drop ALL troupe.invalid/troupe version --client

  workflows:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.25"
          cache: false
      - run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
