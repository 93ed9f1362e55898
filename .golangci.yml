# golangci-lint v2, pinned in tools/go.mod. Default none: each line earns its place.
version: "2"

run:
  timeout: 30m # CI runs the linter at a low priority, beside the cluster checks
  build-tags: [processes]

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
    # architecture: the import table of internal/tidy, and no clocks or chance in a core
    - depguard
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
    depguard:
      rules:
        # The source of truth is internal/tidy/imports_test.go; these are its hard edges, shown while typing.
        format:
          files: ["**/internal/format/**", "!$test"]
          deny:
            - { pkg: os, desc: "format is bytes and values: no I/O" }
            - { pkg: net, desc: "format is bytes and values: no I/O" }
            - { pkg: log, desc: "format is bytes and values: no I/O" }
            - { pkg: github.com/kalda/kalda/internal/core, desc: "an arrow points inward only" }
            - { pkg: github.com/kalda/kalda/internal/disk, desc: "an arrow points inward only" }
            - { pkg: github.com/kalda/kalda/internal/wire, desc: "an arrow points inward only" }
            - { pkg: github.com/kalda/kalda/internal/server, desc: "an arrow points inward only" }
        core:
          files: ["**/internal/core/**", "!$test"]
          list-mode: lax
          allow: [net/netip] # addresses as values
          deny:
            - { pkg: os, desc: "a core does no I/O" }
            - { pkg: net, desc: "a core does no I/O" }
            - { pkg: io, desc: "a core does no I/O" }
            - { pkg: log, desc: "a core does no I/O" }
            - { pkg: sync, desc: "a core has one owner" }
            - { pkg: context, desc: "a core does not wait" }
            - { pkg: github.com/twmb/franz-go, desc: "inputs and effects are types of our own" }
            - { pkg: github.com/kalda/kalda/internal/disk, desc: "an arrow points inward only" }
            - { pkg: github.com/kalda/kalda/internal/wire, desc: "an arrow points inward only" }
            - { pkg: github.com/kalda/kalda/internal/server, desc: "an arrow points inward only" }
        disk:
          files: ["**/internal/disk/**", "!$test"]
          deny:
            - { pkg: github.com/twmb/franz-go, desc: "disk knows formats, not messages" }
            - { pkg: github.com/kalda/kalda/internal/core, desc: "disk knows formats, not policy" }
            - { pkg: github.com/kalda/kalda/internal/wire, desc: "an arrow points inward only" }
            - { pkg: github.com/kalda/kalda/internal/server, desc: "an arrow points inward only" }
        wire:
          files: ["**/internal/wire/**", "!$test"]
          deny:
            - { pkg: github.com/kalda/kalda/internal/core, desc: "wire moves frames, it decides nothing" }
            - { pkg: github.com/kalda/kalda/internal/disk, desc: "wire moves frames, it stores nothing" }
            - { pkg: github.com/kalda/kalda/internal/server, desc: "an arrow points inward only" }
        server:
          files: ["**/internal/server/**", "!$test"]
          deny:
            - { pkg: github.com/kalda/kalda/cmd, desc: "main is imported by nobody" }
            - { pkg: github.com/kalda/kalda/internal/sim, desc: "the simulator is imported by nobody" }
        doctor:
          files: ["**/internal/doctor/**", "!$test"]
          list-mode: lax
          allow: # the checks that a start runs, their types, and the client for other nodes
            - github.com/kalda/kalda/internal/server/storage
            - github.com/kalda/kalda/internal/server/peer
            - github.com/kalda/kalda/internal/server/ensemble/security
            - github.com/kalda/kalda/internal/server/zkbroker
            - github.com/kalda/kalda/internal/core/meta
          deny:
            - { pkg: github.com/kalda/kalda/internal/core, desc: "doctor reads what is there, it decides nothing" }
            - { pkg: github.com/kalda/kalda/internal/wire, desc: "doctor is a client like any other" }
            - { pkg: github.com/kalda/kalda/internal/server, desc: "doctor looks from outside" }

  exclusions:
    generated: strict
    rules:
      - { path-except: internal/(core|format|sim)/, linters: [forbidigo], text: "clock in a pure ring" }
      - { path-except: internal/(core|format|sim)/, linters: [forbidigo], text: "chance: " }
      # every state and message of a core is handled; elsewhere enums are other people's, with a hundred values
      - { path-except: internal/core/, linters: [exhaustive] }
      # what a tool prints, and what is wrong with a configuration, is Apache's text
      - { path: (internal/tool|internal/config|test/compat)/, linters: [revive], text: "error-strings" }
      # container/heap wants both kinds of receivers, and so do codecs
      - { path: internal/(sim/world|format/jute/codec).go, linters: [recvcheck] }
      # the helpers of the tests wait for what they started
      - { path: test/, linters: [noctx, errcheck] }
      - { path: (cmd|internal/tool|bench|test)/, linters: [forbidigo], text: "print: " }
      - { path: _test\.go, linters: [forbidigo, funlen, noctx, nestif, errcheck, godoclint] }
      - { path: (_test\.go|test/compat/), linters: [revive], text: "argument-limit|exported" }

formatters:
  enable: [gofumpt, gci]
  settings:
    gofumpt:
      module-path: github.com/kalda/kalda
    gci:
      sections: [standard, default, prefix(github.com/kalda/kalda)]
