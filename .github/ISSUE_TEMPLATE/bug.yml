name: Bug report
description: Troupe does not work as documented, or differs from MetalLB.
body:
  - type: markdown
    attributes:
      value: Do not report vulnerabilities here. See SECURITY.md.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include steps to reproduce it. If a Service is unreachable, add the output of `troupe diagnose`.
    validations:
      required: true
  - type: textarea
    id: environment
    attributes:
      label: Environment
      description: The output of `troupe version`, your Kubernetes distribution and CNI, and for BGP your router.
    validations:
      required: true
  - type: textarea
    id: archive
    attributes:
      label: Archive from troupe collect
      description: >-
        Run `troupe collect` and attach the archive. It leaves out Troupe's secrets and the settings of other programs, but it
        contains your Services, your Nodes and Troupe's logs. Review it before you publish it.
