# One pull request a week for each kind. A version waits a week, because most hijacked packages are withdrawn within days.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /deploy/image/node]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: dependencies }
    groups:
      koffi: { patterns: [koffi, "@koromix/*"] }
      # These go into the image, and must not wait for a tool whose update fails. Being bundled, they are devDependencies too.
      runtime:
        update-types: [minor, patch]
        patterns:
          - "@exodus/bytes"
          - "@kubernetes/client-node"
          - "@marcbachmann/cel-js"
          - "@peculiar/x509"
          - commander
          - fast-json-patch
          - htm
          - ioredis
          - ip-bigint
          - js-yaml
          - leven
          - nact
          - node-linux-*
          - pprof-format
          - preact
          - prom-client
          - pure-rand
          - re2js
          - reflect-metadata
          - socks
          - tar-stream
          - yaml
      # A new version of these often needs changes to the code.
      style: { patterns: ["@biomejs/*", "oxlint*"] }
      tools: { dependency-type: development, update-types: [minor, patch] }
      majors: { update-types: [major] }
    # See docs/dependencies.md.
    ignore:
      - { dependency-name: node-linux-*, update-types: ["version-update:semver-major"] }
      - { dependency-name: "@types/node", update-types: ["version-update:semver-major"] }
      - { dependency-name: js-yaml, update-types: ["version-update:semver-major"] }

  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: ci }
    groups:
      actions: { patterns: ["*"] }

  - package-ecosystem: gomod
    directories: [/test/dev-cluster/programs, /test/support/frr/frr-k8s, /test/support/gossip/memberlist]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: test }
    groups:
      go: { patterns: ["*"] }
    ignore:
      # Kubernetes builds only if all its `replace` lines change with it, and Dependabot does not change those.
      - dependency-name: k8s.io/*
      # These stand for MetalLB's programs in the tests, so they follow MetalLB. The pages name their versions.
      - dependency-name: github.com/hashicorp/memberlist
      - dependency-name: github.com/metallb/frr-k8s

  - package-ecosystem: docker
    directory: /
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: image }
    groups:
      docker: { patterns: ["*"] }
