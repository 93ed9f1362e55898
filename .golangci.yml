# golangci-lint v2, pinned in tools/go.mod. Default none: each line earns its place.
version: "2"

run:
  timeout: 30m # CI runs the linter at a low priority, beside the cluster checks
  build-tags: [long, processes, slowsyncs]

linters:
  default: none
  enable:
    # correctness
    - govet
    - staticcheck
    - errcheck
    - errorlint
    - nilerr
    - exhaustive
    - durationcheck
    - makezero
    - noctx
    - unused
    - ineffassign
    - unconvert
    - usestdlibvars
    - usetesting
    - recvcheck
    - iotamixing
    - gochecksumtype
    # no clock or unseeded randomness in a core; internal/testing/tidy checks the imports
    - forbidigo
    # shape
    - funlen
    - nestif
    - revive
    - godoclint
    - modernize
    - misspell
    - nolintlint

  settings:
    govet:
      enable-all: true
      disable:
        - fieldalignment # readable order beats eight bytes
        - shadow # `err :=` in an inner scope is Go's idiom
    staticcheck:
      # package docs are tidy's, names with units (TimeoutMs) are ours; error texts: revive, not twice
      checks: ["all", "-ST1000", "-ST1003", "-ST1005", "-ST1011", "-QF1001", "-QF1008"]
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (*os.File).Close
        - (net.Conn).Close
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    exhaustive:
      default-signifies-exhaustive: true
      ignore-types: (jute|kmsg|kerr)\. # messages by the dozen: a switch picks some
    funlen:
      lines: 70
      statements: -1
      ignore-comments: true
    nestif:
      min-complexity: 8
    recvcheck:
      disable-builtin: false
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: early-return
        - name: exported
        - name: receiver-naming
        - name: indent-error-flow
        - name: superfluous-else
        - name: unreachable-code
        - name: error-strings
        - name: argument-limit
          arguments: [5]
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker|Since|Until)$
          pkg: ^time$
          msg: "clock in a pure ring: take now as an argument, give the deadline back"
        - pattern: ^rand\.(Int|Intn|IntN|Int31|Int31n|Int32|Int32N|Int63|Int63n|Int64|Int64N|Uint32|Uint32N|Uint64|Uint64N|UintN|N|Float32|Float64|ExpFloat64|NormFloat64|Perm|Shuffle|Read|Seed)$
          pkg: ^math/rand(/v2)?$
          msg: "chance: use a seeded *rand.Rand that was handed in"
        - pattern: ^fmt\.Print.*$
          pkg: ^fmt$
          msg: "print: standard output belongs to cmd and tool"

  exclusions:
    generated: strict
    rules:
      - { path-except: internal/(core|format|testing/sim)/, linters: [forbidigo], text: "clock in a pure ring" }
      - { path-except: internal/(core|format|testing/sim)/, linters: [forbidigo], text: "chance: " }
      # every state and message of a core is handled; elsewhere enums are other people's, with a hundred values
      - { path-except: internal/core/, linters: [exhaustive] }
      # what a tool prints, and what is wrong with a configuration, is Apache's text
      - { path: (internal/tool|internal/config|test)/, linters: [revive], text: "error-strings" }
      # container/heap wants both kinds of receivers, and so do codecs
      - { path: internal/(testing/sim/world|format/jute/codec).go, linters: [recvcheck] }
      # the helpers of the tests wait for what they started
      - { path: test/, linters: [noctx, errcheck] }
      - { path: (cmd|internal/tool|bench|test)/, linters: [forbidigo], text: "print: " }
      - { path: _test\.go, linters: [forbidigo, funlen, noctx, nestif, errcheck, godoclint] }
      - { path: (_test\.go|test/), linters: [revive], text: "argument-limit|exported" }

formatters:
  enable: [gofumpt, gci]
  settings:
    gofumpt:
      module-path: github.com/kalda/kalda
    gci:
      sections: [standard, default, prefix(github.com/kalda/kalda)]
