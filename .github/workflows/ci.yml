# Every step runs a command that a contributor can run too: see `make help`.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # by release.yml, for a tag

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    name: Checks that need no root
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - uses: ./.github/actions/toolchains
      - run: make build
      - run: make check

  ci:
    name: The level ci
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # Some suites build the previous release.
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false # Root has a Go cache of its own.
      - uses: ./.github/actions/toolchains
      # The script installs packages, and its suites create network namespaces. sudo would drop Go from PATH.
      # The suite kubernetes starts an engine that needs version 1 of cgroups, which this runner lacks.
      - run: sudo env "PATH=$PATH" .ci/run -skip kubernetes

  containers:
    name: The image on its real bases
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false # Root has a Go cache of its own.
      - uses: ./.github/actions/toolchains
      - run: sudo env "PATH=$PATH" test/run -docker unix:///var/run/docker.sock containers

  race:
    name: Race detector # .ci/run runs it only on the data path.
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - run: make race

  fuzz:
    name: Fuzzing # .ci/run checks only the stored inputs of the fuzz targets.
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - run: make fuzz T=10s

  macos:
    name: macOS on arm64
    runs-on: macos-15
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      # Some tests use a second loopback address, and macOS has only 127.0.0.1.
      - run: sudo ifconfig lo0 alias 127.0.0.2 up
      - run: make build
      # The tests of tool/container run the scripts of the Linux image.
      - run: go list ./... | grep -v /internal/tool/container | xargs go test -tags long -timeout 30m
        shell: bash
        env:
          TMPDIR: ${{ runner.temp }} # The default path is long, and leads through a symbolic link.

  arm64:
    name: Linux on arm64
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - run: make build
      - run: make test

  emulated:
    name: Emulated arm64 beside amd64
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      - uses: ./.github/actions/toolchains
      - run: sudo apt-get update -q && sudo apt-get install -qy --no-install-recommends qemu-user-static
      - run: test/run -short arm64

  packages:
    name: Packages and archives
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false # Root has a Go cache of its own.
      - uses: ./.github/actions/toolchains
      - run: sudo apt-get update -q && sudo apt-get install -qy --no-install-recommends rpm
      - run: sudo env "PATH=$PATH" test/run packages

  rollback:
    name: The previous release # .ci/run has only the short forms of some of these suites.
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false # Root has a Go cache of its own.
      - uses: ./.github/actions/toolchains
      - run: sudo apt-get update -q && sudo apt-get install -qy --no-install-recommends nftables
      - run: sudo env "PATH=$PATH" test/run rollback previous-manual

  vulnerabilities:
    name: Known vulnerabilities
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
          check-latest: true # A release is built with the latest patch of Go too.
      - run: make vuln
