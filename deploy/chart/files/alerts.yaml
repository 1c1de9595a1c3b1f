# Alerts of Troupe, as a rule file for Prometheus. The chart puts the same rules into a PrometheusRule.
# docs/alerts.md has a section for each alert: what it means, the first command to run, the usual causes.
# The chart writes the label of the cluster into each `by (…)` and `on (…)`, so every aggregation here has one, if only `by ()`.
groups:
  - name: troupe
    rules:
      - alert: TroupeAddressNotAnnounced
        expr: troupe_assigned_address unless on (ip) metallb_speaker_announced
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node announces {{ $labels.ip }}
          description: >-
            Service {{ $labels.service }} has the address {{ $labels.ip }}, and no node announces the address: clients cannot
            reach the Service. `troupe explain service {{ $labels.service }}` shows the reason for each node.
      - alert: TroupeAddressAnnouncedTwice
        expr: count by (ip) (metallb_speaker_announced{protocol="layer2"}) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes announce {{ $labels.ip }} by layer 2"
          description: >-
            {{ $value }} nodes answer ARP or NDP for {{ $labels.ip }}, so clients may reach either. The nodes probably do not
            reach each other on the gossip port (7946). `troupe status layer2` shows which nodes answer.
      - alert: TroupeAddressConflict
        expr: increase(troupe_layer2_conflicts_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: Another host claims a service address on the network of {{ $labels.instance }}
          description: >-
            A host that is not a node of this cluster answers ARP or NDP for a service address. `kubectl get events -A
            --field-selector reason=addressConflict` names the address and the MAC address of that host.
      - alert: TroupeSplitBrain
        expr: increase(troupe_layer2_split_brains_total[5m]) > 0 or troupe_witness_conflicts > 0
        labels: {severity: critical}
        annotations:
          summary: Two nodes claimed the same address, seen by {{ $labels.instance }}
          description: >-
            Two nodes of this cluster claimed the same service address, because they do not reach each other.
            `kubectl get events -A --field-selector reason=splitBrain` names both nodes and the address.
      - alert: TroupeControllerLeaders
        expr: sum by () (troupe_leader) != 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} controllers assign addresses, instead of one"
          description: >-
            With 0 no new Service gets an address. With 2 or more the same address may be given twice.
            `kubectl -n metallb-system get lease,pods` shows which controller holds the Lease.
      - alert: TroupeServicesWaiting
        expr: troupe_services{state="waiting"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} Services wait for an address"
          description: >-
            The controller cannot give these Services an address, for example because the pool is full.
            `troupe explain service NAMESPACE/NAME` shows the reason for each pool.
      - alert: TroupePrefixesNotSent
        expr: metallb_bgp_pending_prefixes_total > metallb_bgp_announced_prefixes_total and metallb_bgp_session_up == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} did not send all routes to {{ $labels.peer }}"
          description: >-
            The BGP session is up, and the router lacks some routes. Usually the router did not agree to the address family.
            `troupe status bgp NAME --routes`, with the name of the BGPPeer, shows why a route was not sent.
      - alert: TroupeBGPSessionFlaps
        expr: increase(troupe_bgp_session_downs_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: The BGP session from {{ $labels.instance }} to {{ $labels.peer }} is flapping
          description: >-
            The session was lost more than three times in 15 minutes. `troupe status bgp` shows the last error.
      - alert: TroupeBFDSessionDown
        expr: metallb_bfd_session_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The BFD session from {{ $labels.instance }} to {{ $labels.peer }} is down
          description: >-
            Packets between the node and the router are lost, or the router has no BFD session with this node.
            `troupe status bgp` shows BFD's diagnostic.
      - alert: TroupeNodeStarved
        expr: increase(troupe_layer2_pauses_total[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: The speaker at {{ $labels.instance }} gets too little CPU
          description: >-
            The speaker was stalled several times in the last 10 minutes, because the node is overloaded or the Pod has a CPU
            limit. If a pause lasts longer than 0.4 s, another node takes over. `kubectl top node` shows the load.
      - alert: TroupeActorsRestart
        expr: increase(troupe_actor_restarts_total[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: Parts of {{ $labels.instance }} crash repeatedly
          description: >-
            An actor (a part of the process with a task of its own) crashed and was restarted more than three times in 10
            minutes. The error is in the log of the Pod. `troupe collect` puts all that a bug report needs into one archive.
      - alert: TroupeImportedRoutesUnreachable
        expr: troupe_kernel_routes_unreachable > 0 or troupe_kernel_changes_failed > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Routes that {{ $labels.instance }} learned from a router cannot be used
          description: >-
            The next hop of these routes is unreachable, or the kernel rejected the routes. Replies to clients may take
            another path. The log of the speaker has the error: look for `imported routes`.
      - alert: TroupeWitnessDown
        expr: troupe_witness_up == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach the witness"
          description: >-
            The Redis server named by `--witness` does not answer. Addresses are announced as before, but a split brain across a
            network partition is not detected. The log of the speaker has the error.
  # Names, labels and meaning are those of MetalLB's alerts, so that silences and routes for them keep working.
  - name: metallb
    rules:
      - alert: MetalLBStaleConfig
        expr: metallb_k8s_client_config_stale_bool == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.pod }} works with an old configuration"
          description: "The present configuration is invalid, and {{ $labels.pod }} keeps the last valid one. The log of the Pod names each object, field and rule."
      - alert: MetalLBConfigNotLoaded
        expr: metallb_k8s_client_config_loaded_bool == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.pod }} has no configuration"
          description: "{{ $labels.pod }} has found no valid configuration since it started. The log of the Pod names each object, field and rule."
      - alert: MetalLBAddressPoolExhausted
        expr: metallb_allocator_addresses_in_use_total >= metallb_allocator_addresses_total
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Pool {{ $labels.pool }} has no free address"
          description: "All addresses of pool {{ $labels.pool }} are in use. The next Service that needs one gets none."
      # The chart repeats this one for each threshold of its values.
      - alert: MetalLBAddressPoolUsage75Percent
        expr: 100 * metallb_allocator_addresses_in_use_total / metallb_allocator_addresses_total > 75
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Pool {{ $labels.pool }} is more than 75% full"
          description: "More than 75% of the addresses of pool {{ $labels.pool }} are in use."
      - alert: MetalLBAddressPoolUsage85Percent
        expr: 100 * metallb_allocator_addresses_in_use_total / metallb_allocator_addresses_total > 85
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Pool {{ $labels.pool }} is more than 85% full"
          description: "More than 85% of the addresses of pool {{ $labels.pool }} are in use."
      - alert: MetalLBAddressPoolUsage95Percent
        expr: 100 * metallb_allocator_addresses_in_use_total / metallb_allocator_addresses_total > 95
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Pool {{ $labels.pool }} is more than 95% full"
          description: "More than 95% of the addresses of pool {{ $labels.pool }} are in use."
      - alert: MetalLBBGPSessionDown
        expr: metallb_bgp_session_up == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.pod }} has no BGP session with {{ $labels.peer }}"
          description: "The router {{ $labels.peer }} sends no traffic to the node of {{ $labels.pod }}. `troupe status bgp` shows the reason."
