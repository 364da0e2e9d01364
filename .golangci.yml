# What golangci-lint looks at: make lint. An exception stands where it is made, with its reason: //nolint:NAME // why
version: "2"

run:
  timeout: 30m
  allow-parallel-runners: true

issues: {max-issues-per-linter: 0, max-same-issues: 0}

formatters:
  enable: [gofmt]

linters:
  default: standard
  enable:
    - bodyclose
    - copyloopvar
    - depguard
    - durationcheck
    - errorlint
    - forbidigo
    - funlen
    - godox
    - gosec
    - intrange
    - misspell
    - nolintlint
    - revive
    - unconvert

  exclusions:
    generated: strict
    presets: [std-error-handling]
    rules:
      # Tests break things on purpose, and fail loudly where an error is not what they expect.
      - path: _test\.go
        linters: [bodyclose, durationcheck, errcheck, errorlint, forbidigo, gosec]
      - source: "^func bug\\("
        linters: [forbidigo]
      # What speaks of a limit in code is twice as long in a table of cases.
      - path: _test\.go
        text: "is too long \\(([7-9][0-9]|100) > 70\\)"
        linters: [funlen]

  settings:
    errcheck:
      exclude-functions: [(net.Conn).Close, (*os.File).Close]
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^panic$
          msg: a bug panics through the package's function bug; what can happen is returned
        - pattern: ^recover$
          msg: only where a connection, a request or a goroutine ends is a bug caught
    funlen:
      lines: 70
      statements: -1
    godox:
      keywords: [TODO, FIXME]
    gosec:
      excludes:
        - G101 # names of settings are no secrets
        - G115 # lengths and numbers are checked where they come in
        - G304 # an operator names files
        - G404 # chance spreads work; keys come from crypto/rand
        - G602 # it does not see that an index was checked
        - G703 # as G304
        - G704 # as G304, of addresses
        - G705 # what is written is no page
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: file-length-limit
          arguments: [{max: 500}]
        - name: context-as-argument
        - name: errorf
        - name: indent-error-flow
        - name: superfluous-else
        - name: unreachable-code
    staticcheck:
      # Embedded fields are named where that tells the reader what is meant.
      checks: [all, -QF1001, -QF1002, -QF1008, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022]

    # Who may import whom. The rooms stand in the order of docs/architecture.md: each names only rooms above it, so imports run one
    # way. A wish to import upward is a question of design (docs/design), not a new line here.
    depguard:
      rules:
        machines-do-not-perform:
          list-mode: lax
          files: ["**/broker/queue/*.go", "**/broker/queue/codec/*.go", "**/broker/queue/runs/*.go", "**/broker/ledger/*.go", "!$test"]
          deny:
            - {pkg: time, desc: "two members of a group have to compute the same"}
            - {pkg: sync, desc: "the group's log is the only caller"}
            - {pkg: math/rand, desc: "two members of a group have to compute the same"}
            - {pkg: crypto/rand, desc: "two members of a group have to compute the same"}
            - {pkg: runtime, desc: "two members of a group have to compute the same"}
            - {pkg: context, desc: "a machine neither waits nor is interrupted"}
        sessions-go-through-the-door:
          list-mode: lax
          files: ["**/broker/session/*.go", "!$test"]
          deny:
            - {pkg: github.com/warrenmq/warren/broker/attach, desc: "a session reaches its groups through dispatch"}
        cores-decide-and-never-act:
          list-mode: lax
          files: ["**/broker/attach/*.go", "!$test"]
          deny:
            - {pkg: sync, desc: "whoever drives a core is its only caller"}
            - {pkg: context, desc: "a core neither waits nor is interrupted"}
            - {pkg: runtime, desc: "a core has no goroutines"}
        values-know-no-world:
          list-mode: lax
          files:
            - "**/protocol/*.go"
            - "**/store/keys/*.go"
            - "**/broker/message/*.go"
            - "**/broker/property/*.go"
            - "**/broker/ledger/*.go"
            - "**/broker/queue/*.go"
            - "**/broker/queue/codec/*.go"
            - "**/broker/queue/runs/*.go"
            - "**/broker/erlang/*.go"
            - "**/broker/topology/check/*.go"
            - "**/broker/selector/*.go"
            - "**/broker/matching/*.go"
            - "**/broker/pattern/*.go"
            - "**/broker/routing/*.go"
            - "**/broker/shares/*.go"
            - "**/broker/attach/*.go"
            - "!$test"
          deny: &world
            - {pkg: net$, desc: "what computes does no input and output"}
            - {pkg: net/http, desc: "what computes does no input and output"}
            - {pkg: os$, desc: "what computes does no input and output"}
            - {pkg: log$, desc: "who calls it logs"}
            - {pkg: github.com/rs/zerolog, desc: "who calls it logs"}
        engines-are-at-the-bottom:
          list-mode: lax
          files: ["**/broker/**/*.go", "**/broker/*.go", "**/protocol/*.go", "!$test"]
          deny:
            - {pkg: github.com/cockroachdb/pebble, desc: "storage is the store's"}
            - {pkg: go.etcd.io, desc: "consensus and metadata are the cluster's"}
            - {pkg: google.golang.org/grpc, desc: "what goes between nodes is the cluster's"}
        protocol:
          {list-mode: lax, files: ["**/protocol/*.go"], deny: &others [{pkg: github.com/warrenmq/warren, desc: "the order of the rooms is that of docs/architecture.md"}],
           allow: [github.com/warrenmq/warren/protocol$]}
        protocol-internal-gen:
          {list-mode: lax, files: ["**/protocol/internal/gen/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/protocol/internal/gen$]}
        store-keys:
          {list-mode: lax, files: ["**/store/keys/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store/keys$]}
        store-format:
          {list-mode: lax, files: ["**/store/format/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store/format$]}
        store-scratch:
          {list-mode: lax, files: ["**/store/scratch/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store/scratch$]}
        store-meter:
          {list-mode: lax, files: ["**/store/meter/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store/meter$]}
        store-values:
          {list-mode: lax, files: ["**/store/values/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store/scratch$, github.com/warrenmq/warren/store/values$]}
        store-pemfile:
          {list-mode: lax, files: ["**/store/pemfile/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store/pemfile$]}
        store-oplog:
          {list-mode: lax, files: ["**/store/oplog/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store/meter$, github.com/warrenmq/warren/store/oplog$,
             github.com/warrenmq/warren/store/scratch$]}
        store-meta:
          {list-mode: lax, files: ["**/store/meta/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store/meta$]}
        store:
          {list-mode: lax, files: ["**/store/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store$, github.com/warrenmq/warren/store/format$, github.com/warrenmq/warren/store/keys$,
             github.com/warrenmq/warren/store/meter$, github.com/warrenmq/warren/store/scratch$, github.com/warrenmq/warren/store/values$]}
        store-entries:
          {list-mode: lax, files: ["**/store/entries/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store$, github.com/warrenmq/warren/store/entries$, github.com/warrenmq/warren/store/keys$,
             github.com/warrenmq/warren/store/oplog$, github.com/warrenmq/warren/store/scratch$]}
        store-metadb:
          {list-mode: lax, files: ["**/store/metadb/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/store$, github.com/warrenmq/warren/store/keys$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/metadb$]}
        cluster-hosts:
          {list-mode: lax, files: ["**/cluster/hosts/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/cluster/hosts$]}
        cluster-authority:
          {list-mode: lax, files: ["**/cluster/authority/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/cluster/authority$, github.com/warrenmq/warren/cluster/hosts$,
             github.com/warrenmq/warren/store$, github.com/warrenmq/warren/store/pemfile$]}
        cluster-transport:
          {list-mode: lax, files: ["**/cluster/transport/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/cluster/transport$, github.com/warrenmq/warren/store/format$, github.com/warrenmq/warren/store/oplog$,
             github.com/warrenmq/warren/store/scratch$, github.com/warrenmq/warren/cluster/hosts$]}
        cluster-raftlog:
          {list-mode: lax, files: ["**/cluster/raftlog/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/cluster/raftlog$, github.com/warrenmq/warren/cluster/transport$, github.com/warrenmq/warren/store$,
             github.com/warrenmq/warren/store/entries$, github.com/warrenmq/warren/store/keys$, github.com/warrenmq/warren/store/oplog$,
             github.com/warrenmq/warren/store/scratch$]}
        cluster-etcdmeta:
          {list-mode: lax, files: ["**/cluster/etcdmeta/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/cluster/etcdmeta$, github.com/warrenmq/warren/cluster/hosts$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/pemfile$]}
        cluster-rights:
          {list-mode: lax, files: ["**/cluster/rights/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/cluster/rights$]}
        cluster-detour:
          {list-mode: lax, files: ["**/cluster/detour/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/cluster/detour$]}
        cluster-membership:
          {list-mode: lax, files: ["**/cluster/membership/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/cluster/membership$, github.com/warrenmq/warren/store/format$, github.com/warrenmq/warren/store/meta$]}
        cluster-placement:
          {list-mode: lax, files: ["**/cluster/placement/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/cluster/membership$, github.com/warrenmq/warren/cluster/placement$,
             github.com/warrenmq/warren/cluster/raftlog$, github.com/warrenmq/warren/store/format$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        cluster-copies:
          {list-mode: lax, files: ["**/cluster/copies/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/cluster/copies$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-message:
          {list-mode: lax, files: ["**/broker/message/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$, github.com/warrenmq/warren/store/scratch$]}
        broker-property:
          {list-mode: lax, files: ["**/broker/property/*.go"], deny: *others, allow: [github.com/warrenmq/warren/protocol$]}
        broker-jsonline:
          {list-mode: lax, files: ["**/broker/jsonline/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/jsonline$, github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/broker/property$,
             github.com/warrenmq/warren/broker/routing$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-ledger:
          {list-mode: lax, files: ["**/broker/ledger/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/ledger$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-queue-codec:
          {list-mode: lax, files: ["**/broker/queue/codec/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/queue/codec$]}
        broker-queue-runs:
          {list-mode: lax, files: ["**/broker/queue/runs/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/ledger$, github.com/warrenmq/warren/broker/queue/codec$, github.com/warrenmq/warren/broker/queue/runs$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-queue:
          {list-mode: lax, files: ["**/broker/queue/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/ledger$, github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/broker/queue$,
             github.com/warrenmq/warren/broker/queue/codec$, github.com/warrenmq/warren/broker/queue/runs$, github.com/warrenmq/warren/store/format$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-matching:
          {list-mode: lax, files: ["**/broker/matching/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/matching$, github.com/warrenmq/warren/broker/selector$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-selector:
          {list-mode: lax, files: ["**/broker/selector/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/erlang$, github.com/warrenmq/warren/broker/selector$, github.com/warrenmq/warren/protocol$]}
        broker-pattern:
          {list-mode: lax, files: ["**/broker/pattern/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/pattern$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-erlang:
          {list-mode: lax, files: ["**/broker/erlang/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/erlang$, github.com/warrenmq/warren/protocol$]}
        broker-topology-check:
          {list-mode: lax, files: ["**/broker/topology/check/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/erlang$, github.com/warrenmq/warren/broker/pattern$,
             github.com/warrenmq/warren/broker/topology/check$, github.com/warrenmq/warren/protocol$]}
        broker-topology:
          {list-mode: lax, files: ["**/broker/topology/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/redact$,
             github.com/warrenmq/warren/broker/erlang$, github.com/warrenmq/warren/broker/matching$, github.com/warrenmq/warren/broker/pattern$,
             github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/broker/topology/check$,
             github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-routing:
          {list-mode: lax, files: ["**/broker/routing/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/matching$, github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/broker/queue$,
             github.com/warrenmq/warren/broker/routing$, github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-stats:
          {list-mode: lax, files: ["**/broker/stats/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/stats$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-audit:
          {list-mode: lax, files: ["**/broker/audit/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/audit$, github.com/warrenmq/warren/broker/logs$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-logs:
          {list-mode: lax, files: ["**/broker/logs/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/logs$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-plaintext:
          {list-mode: lax, files: ["**/broker/plaintext/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/plaintext$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-redact:
          {list-mode: lax, files: ["**/broker/redact/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/redact$]}
        broker-english:
          {list-mode: lax, files: ["**/broker/english/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/english$]}
        broker-settings:
          {list-mode: lax, files: ["**/broker/settings/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/redact$,
             github.com/warrenmq/warren/broker/pattern$, github.com/warrenmq/warren/broker/plaintext$, github.com/warrenmq/warren/broker/settings$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-revocation:
          {list-mode: lax, files: ["**/broker/revocation/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/revocation$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$,
             github.com/warrenmq/warren/store/pemfile$]}
        broker-truststore:
          {list-mode: lax, files: ["**/broker/truststore/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/plaintext$, github.com/warrenmq/warren/broker/truststore$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-listen:
          {list-mode: lax, files: ["**/broker/listen/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/listen$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$,
             github.com/warrenmq/warren/store/pemfile$]}
        broker-auth:
          {list-mode: lax, files: ["**/broker/auth/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/audit$, github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/limits$,
             github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-auth-cached:
          {list-mode: lax, files: ["**/broker/auth/cached/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/audit$, github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/auth/cached$,
             github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-auth-httpservice:
          {list-mode: lax, files: ["**/broker/auth/httpservice/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/audit$, github.com/warrenmq/warren/broker/auth$,
             github.com/warrenmq/warren/broker/auth/httpservice$, github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-auth-directory:
          {list-mode: lax, files: ["**/broker/auth/directory/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/audit$, github.com/warrenmq/warren/broker/auth$,
             github.com/warrenmq/warren/broker/auth/directory$, github.com/warrenmq/warren/broker/erlang$, github.com/warrenmq/warren/broker/pattern$,
             github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-auth-tokens:
          {list-mode: lax, files: ["**/broker/auth/tokens/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/redact$,
             github.com/warrenmq/warren/broker/audit$, github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/auth/tokens$,
             github.com/warrenmq/warren/broker/pattern$, github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$,
             github.com/warrenmq/warren/store/pemfile$]}
        broker-shares:
          {list-mode: lax, files: ["**/broker/shares/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/shares$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-limits:
          {list-mode: lax, files: ["**/broker/limits/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/broker/shares$, github.com/warrenmq/warren/broker/stats$,
             github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-sealing:
          {list-mode: lax, files: ["**/broker/sealing/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/plaintext$, github.com/warrenmq/warren/broker/redact$,
             github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/broker/sealing$, github.com/warrenmq/warren/broker/topology$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-usage:
          {list-mode: lax, files: ["**/broker/usage/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/usage$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-group:
          {list-mode: lax, files: ["**/broker/group/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/group$, github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/broker/logs$,
             github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/queue/runs$,
             github.com/warrenmq/warren/broker/sealing$, github.com/warrenmq/warren/broker/stats$, github.com/warrenmq/warren/broker/topology$,
             github.com/warrenmq/warren/broker/usage$, github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/format$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-browse:
          {list-mode: lax, files: ["**/broker/browse/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/browse$, github.com/warrenmq/warren/broker/group$, github.com/warrenmq/warren/broker/message$,
             github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/queue/runs$, github.com/warrenmq/warren/broker/sealing$,
             github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-dispatch:
          {list-mode: lax, files: ["**/broker/dispatch/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/dispatch$, github.com/warrenmq/warren/broker/group$,
             github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/broker/matching$, github.com/warrenmq/warren/broker/message$,
             github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/routing$, github.com/warrenmq/warren/broker/stats$,
             github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/broker/usage$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$,
             github.com/warrenmq/warren/store/scratch$]}
        broker-forward:
          {list-mode: lax, files: ["**/broker/forward/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/dispatch$, github.com/warrenmq/warren/broker/forward$, github.com/warrenmq/warren/broker/group$,
             github.com/warrenmq/warren/broker/matching$, github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/broker/queue$,
             github.com/warrenmq/warren/broker/queue/runs$, github.com/warrenmq/warren/broker/routing$, github.com/warrenmq/warren/broker/sealing$,
             github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/broker/topology/check$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/format$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$,
             github.com/warrenmq/warren/store/scratch$]}
        broker-jobs:
          {list-mode: lax, files: ["**/broker/jobs/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/browse$, github.com/warrenmq/warren/broker/forward$, github.com/warrenmq/warren/broker/group$,
             github.com/warrenmq/warren/broker/limits$,
             github.com/warrenmq/warren/broker/jobs$, github.com/warrenmq/warren/broker/matching$, github.com/warrenmq/warren/broker/message$,
             github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/queue/runs$, github.com/warrenmq/warren/broker/routing$,
             github.com/warrenmq/warren/broker/sealing$, github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-peers:
          {list-mode: lax, files: ["**/broker/peers/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/peers$, github.com/warrenmq/warren/store/format$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-attach:
          {list-mode: lax, files: ["**/broker/attach/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/attach$, github.com/warrenmq/warren/broker/dispatch$, github.com/warrenmq/warren/broker/group$,
             github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-link:
          {list-mode: lax, files: ["**/broker/link/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/attach$, github.com/warrenmq/warren/broker/dispatch$, github.com/warrenmq/warren/broker/group$,
             github.com/warrenmq/warren/broker/link$, github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/broker/peers$,
             github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/queue/runs$, github.com/warrenmq/warren/broker/topology$,
             github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/format$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-events:
          {list-mode: lax, files: ["**/broker/events/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/dispatch$, github.com/warrenmq/warren/broker/events$,
             github.com/warrenmq/warren/broker/group$, github.com/warrenmq/warren/broker/matching$, github.com/warrenmq/warren/broker/message$,
             github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/routing$, github.com/warrenmq/warren/broker/sealing$,
             github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/broker/topology/check$, github.com/warrenmq/warren/broker/property$,
             github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-session:
          {list-mode: lax, files: ["**/broker/session/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/attach$, # for tests: see sessions-go-through-the-door
             github.com/warrenmq/warren/broker/audit$, github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/dispatch$,
             github.com/warrenmq/warren/broker/erlang$, github.com/warrenmq/warren/broker/events$, github.com/warrenmq/warren/broker/group$,
             github.com/warrenmq/warren/broker/ledger$, github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/broker/matching$,
             github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/routing$,
             github.com/warrenmq/warren/broker/sealing$, github.com/warrenmq/warren/broker/session$, github.com/warrenmq/warren/broker/stats$,
             github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/broker/topology/check$, github.com/warrenmq/warren/broker/usage$,
             github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$,
             github.com/warrenmq/warren/store/scratch$, github.com/warrenmq/warren/broker/english$]}
        broker-client:
          {list-mode: lax, files: ["**/broker/client/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/client$, github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-management-api:
          {list-mode: lax, files: ["**/broker/management/api/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/erlang$, github.com/warrenmq/warren/broker/management/api$,
             github.com/warrenmq/warren/broker/pattern$, github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-management-fields:
          {list-mode: lax, files: ["**/broker/management/fields/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/management/api$, github.com/warrenmq/warren/broker/management/fields$,
             github.com/warrenmq/warren/broker/property$,
             github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-management-cluster:
          {list-mode: lax, files: ["**/broker/management/cluster/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/audit$, github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/group$,
             github.com/warrenmq/warren/broker/jsonline$, github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/broker/logs$,
             github.com/warrenmq/warren/broker/management/api$, github.com/warrenmq/warren/broker/management/cluster$,
             github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/sealing$, github.com/warrenmq/warren/broker/session$,
             github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/broker/usage$, github.com/warrenmq/warren/store/format$,
             github.com/warrenmq/warren/broker/stats$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-management-history:
          {list-mode: lax, files: ["**/broker/management/history/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/broker/management/api$,
             github.com/warrenmq/warren/broker/management/cluster$, github.com/warrenmq/warren/broker/management/history$,
             github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/session$, github.com/warrenmq/warren/broker/stats$,
             github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-management-clients:
          {list-mode: lax, files: ["**/broker/management/clients/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/management/api$,
             github.com/warrenmq/warren/broker/management/clients$, github.com/warrenmq/warren/broker/management/cluster$,
             github.com/warrenmq/warren/broker/management/fields$, github.com/warrenmq/warren/broker/management/history$,
             github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/session$, github.com/warrenmq/warren/broker/topology$,
             github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-management-messages:
          {list-mode: lax, files: ["**/broker/management/messages/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/audit$, github.com/warrenmq/warren/broker/browse$, github.com/warrenmq/warren/broker/client$,
             github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/broker/plaintext$, github.com/warrenmq/warren/broker/routing$,
             github.com/warrenmq/warren/broker/forward$, github.com/warrenmq/warren/broker/group$, github.com/warrenmq/warren/broker/jobs$,
             github.com/warrenmq/warren/broker/jsonline$, github.com/warrenmq/warren/broker/management/api$,
             github.com/warrenmq/warren/broker/management/clients$, github.com/warrenmq/warren/broker/management/cluster$,
             github.com/warrenmq/warren/broker/management/fields$, github.com/warrenmq/warren/broker/management/messages$,
             github.com/warrenmq/warren/broker/message$, github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/topology$,
             github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/format$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$, github.com/warrenmq/warren/broker/english$]}
        broker-management-queues:
          {list-mode: lax, files: ["**/broker/management/queues/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/browse$, github.com/warrenmq/warren/broker/group$,
             github.com/warrenmq/warren/broker/management/api$, github.com/warrenmq/warren/broker/management/clients$,
             github.com/warrenmq/warren/broker/management/cluster$, github.com/warrenmq/warren/broker/management/fields$,
             github.com/warrenmq/warren/broker/management/history$, github.com/warrenmq/warren/broker/management/queues$,
             github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/session$, github.com/warrenmq/warren/broker/topology$,
             github.com/warrenmq/warren/broker/topology/check$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker-management-clusterapi:
          {list-mode: lax, files: ["**/broker/management/clusterapi/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/group$, github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/broker/management/api$,
             github.com/warrenmq/warren/broker/management/cluster$, github.com/warrenmq/warren/broker/management/clusterapi$,
             github.com/warrenmq/warren/broker/pattern$, github.com/warrenmq/warren/broker/session$, github.com/warrenmq/warren/broker/topology$,
             github.com/warrenmq/warren/store/format$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$,
             github.com/warrenmq/warren/broker/english$, github.com/warrenmq/warren/broker/auth$]}
        broker-management:
          {list-mode: lax, files: ["**/broker/management/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/audit$, github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/browse$,
             github.com/warrenmq/warren/broker/client$, github.com/warrenmq/warren/broker/dispatch$, github.com/warrenmq/warren/broker/erlang$,
             github.com/warrenmq/warren/broker/jsonline$, github.com/warrenmq/warren/broker/message$,
             github.com/warrenmq/warren/broker/group$, github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/broker/logs$,
             github.com/warrenmq/warren/broker/management$, github.com/warrenmq/warren/broker/management/api$,
             github.com/warrenmq/warren/broker/management/clients$, github.com/warrenmq/warren/broker/management/cluster$,
             github.com/warrenmq/warren/broker/management/clusterapi$, github.com/warrenmq/warren/broker/management/fields$,
             github.com/warrenmq/warren/broker/management/history$, github.com/warrenmq/warren/broker/management/messages$,
             github.com/warrenmq/warren/broker/management/queues$, github.com/warrenmq/warren/broker/matching$, github.com/warrenmq/warren/broker/pattern$,
             github.com/warrenmq/warren/broker/plaintext$, github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/session$,
             github.com/warrenmq/warren/broker/stats$, github.com/warrenmq/warren/broker/topology$, github.com/warrenmq/warren/broker/topology/check$,
             github.com/warrenmq/warren/broker/usage$, github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-metrics:
          {list-mode: lax, files: ["**/broker/metrics/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker/attach$, github.com/warrenmq/warren/broker/auth$, github.com/warrenmq/warren/broker/browse$, github.com/warrenmq/warren/broker/dispatch$,
             github.com/warrenmq/warren/broker/group$, github.com/warrenmq/warren/broker/limits$, github.com/warrenmq/warren/broker/link$, github.com/warrenmq/warren/broker/logs$,
             github.com/warrenmq/warren/broker/metrics$, github.com/warrenmq/warren/broker/queue$, github.com/warrenmq/warren/broker/sealing$,
             github.com/warrenmq/warren/broker/session$, github.com/warrenmq/warren/broker/stats$, github.com/warrenmq/warren/broker/topology$,
             github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
        broker:
          {list-mode: lax, files: ["**/broker/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker$, github.com/warrenmq/warren/broker/, github.com/warrenmq/warren/cluster/copies$, github.com/warrenmq/warren/protocol$,
             github.com/warrenmq/warren/store/format$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/meter$,
             github.com/warrenmq/warren/store/oplog$]}
        broker-brokertest:
          {list-mode: lax, files: ["**/broker/brokertest/*.go"], deny: *others,
           allow: [github.com/warrenmq/warren/broker$, github.com/warrenmq/warren/broker/brokertest$, github.com/warrenmq/warren/broker/limits$,
             github.com/warrenmq/warren/broker/listen$, github.com/warrenmq/warren/protocol$, github.com/warrenmq/warren/store/meta$, github.com/warrenmq/warren/store/oplog$]}
