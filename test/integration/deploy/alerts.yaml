# For `promtool test rules`: for each alert a series that makes it fire, and one beside it that must not.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: an address that no node announces
    interval: 1m
    input_series:
      - {series: 'troupe_assigned_address{service="default/web", ip="192.0.2.1"}', values: "1x10"}
      - {series: 'troupe_assigned_address{service="default/dns", ip="192.0.2.2"}', values: "1x10"}
      - {series: 'troupe_speaker_info{node="a"}', values: "1x10"}
      - {series: 'metallb_speaker_announced{service="default/dns", ip="192.0.2.2", node="a", protocol="layer2"}', values: "1x10"}
    alert_rule_test:
      - {eval_time: 0m, alertname: TroupeAddressNotAnnounced}
      - eval_time: 2m
        alertname: TroupeAddressNotAnnounced
        exp_alerts:
          - exp_labels: {severity: critical, service: default/web, ip: 192.0.2.1}
            exp_annotations:
              summary: No node announces 192.0.2.1 of default/web
              description: >-
                Service default/web has the address 192.0.2.1, and no node announces the address: clients cannot
                reach the Service. `troupe diagnose default/web` shows the reason.
  - name: an announcement that reaches nobody does not count, and one working node is enough
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x20"}
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'troupe_speaker_info{node="a"}', values: "1x20"}
      - {series: 'troupe_assigned_address{service="default/lost", ip="192.0.2.1"}', values: "1x20"}
      - {series: 'metallb_speaker_announced{service="default/lost", ip="192.0.2.1", node="a", protocol="bgp"}', values: "1x20"}
      - {series: 'troupe_blocked_announcement{service="default/lost", ip="192.0.2.1", node="a", protocol="bgp", reason="no-peer"}', values: "1x20"}
      - {series: 'troupe_assigned_address{service="default/edge", ip="192.0.2.2"}', values: "1x20"}
      - {series: 'metallb_speaker_announced{service="default/edge", ip="192.0.2.2", node="a", protocol="bgp"}', values: "1x20"}
      - {series: 'metallb_speaker_announced{service="default/edge", ip="192.0.2.2", node="b", protocol="bgp"}', values: "1x20"}
      - {series: 'troupe_blocked_announcement{service="default/edge", ip="192.0.2.2", node="a", protocol="bgp", reason="no-peer"}', values: "1x20"}
      - {series: 'troupe_assigned_address{service="default/both", ip="192.0.2.3"}', values: "1x20"}
      - {series: 'metallb_speaker_announced{service="default/both", ip="192.0.2.3", node="a", protocol="bgp"}', values: "1x20"}
      - {series: 'metallb_speaker_announced{service="default/both", ip="192.0.2.3", node="a", protocol="layer2"}', values: "1x20"}
      - {series: 'troupe_blocked_announcement{service="default/both", ip="192.0.2.3", node="a", protocol="layer2", reason="no-interface"}', values: "1x20"}
      - {series: 'troupe_unannounced_address{service="default/both", ip="192.0.2.3", reason="no-layer2"}', values: "1x20"}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeAddressNotAnnounced", alertstate="firing", service="default/lost", ip="192.0.2.1", severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeAddressPartlyAnnounced", alertstate="firing", service="default/both", ip="192.0.2.3", protocol="layer2", severity="warning"}', value: 1}
  - name: a workload that is scaled to zero pages nobody, and Pods that are not ready do
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x30"}
      - {series: 'troupe_leader', values: "1x30"}
      - {series: 'troupe_speaker_info{node="a"}', values: "1x30"}
      - {series: 'troupe_assigned_address{service="default/web", ip="192.0.2.1"}', values: "1x30"}
      - {series: 'troupe_unannounced_address{service="default/web", ip="192.0.2.1", reason="no-endpoints"}', values: "1x20 stale"}
      - {series: 'troupe_unannounced_address{service="default/web", ip="192.0.2.1", reason="no-node"}', values: "_x21 1x9"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m}
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeServiceWithoutEndpoints", alertstate="firing", service="default/web", severity="warning"}', value: 1}
      - expr: ALERTS
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeAddressNotAnnounced", alertstate="firing", service="default/web", ip="192.0.2.1", severity="critical"}', value: 1}
  - name: a kube-proxy that stays down alerts, and a reboot, a drain or its removal from all nodes does not
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x20"}
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'troupe_kube_proxy_up{node="a"}', values: "0x20"}
      - {series: 'troupe_kube_proxy_up{node="b"}', values: "1x7 0x12"}
      - {series: 'troupe_kube_proxy_up{node="c"}', values: "1x10 0x9"}
      - {series: 'troupe_last_resort{node="c", reason="shutting-down"}', values: "1x20"}
      - {series: 'troupe_last_resort{node="d", reason="maintenance"}', values: "1x20"}
      - {series: 'troupe_last_resort{node="e", reason="not-ready"}', values: "1x20"}
      - {series: 'troupe_last_resort{node="f", reason="warming-up"}', values: "1x20"}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeKubeProxyDown", alertstate="firing", node="a", severity="warning"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 19m
        exp_samples: []
  - name: a speaker that is not scraped gives one warning, and hides no outage
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x20"}
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'troupe_speaker_info{node="a"}', values: "1x20"}
      - {series: 'troupe_member_up{node="a", member="b"}', values: "1x20"}
      - {series: 'troupe_assigned_address{service="default/web", ip="192.0.2.1"}', values: "1x20"}
      - {series: 'troupe_assigned_address{service="default/dns", ip="192.0.2.2"}', values: "1x20"}
      - {series: 'troupe_unannounced_address{service="default/dns", ip="192.0.2.2", reason="no-node"}', values: "_x10 1x10"}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeSpeakerNotScraped", alertstate="firing", node="b", severity="warning"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeSpeakerNotScraped", alertstate="firing", node="b", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeAddressNotAnnounced", alertstate="firing", service="default/dns", ip="192.0.2.2", severity="critical"}', value: 1}
  - name: a speaker that restarts raises nothing, and one that stays away is down
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x20"}
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'troupe_speaker_info{node="a"}', values: "1x20"}
      - {series: 'troupe_member_up{node="a", member="b"}', values: "0x3 1x3 0x13"}
      - {series: 'troupe_speaker_info{node="b"}', values: "_x4 1x3 stale"}
      - {series: 'troupe_assigned_address{service="default/web", ip="192.0.2.1"}', values: "1x20"}
      - {series: 'metallb_speaker_announced{ip="192.0.2.1", node="b"}', values: "_x4 1x3 stale"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 3m}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeSpeakerDown", alertstate="firing", node="b", severity="warning"}', value: 1}
  - name: an address is not missed while a standby answers for it
    interval: 1m
    input_series:
      - {series: 'troupe_speaker_info{node="a"}', values: "1x10"}
      - {series: 'troupe_assigned_address{service="default/web", ip="192.0.2.1"}', values: "1x10"}
      - {series: 'troupe_layer2_stand_in_addresses{node="a"}', values: "1x10"}
    alert_rule_test:
      - {eval_time: 5m, alertname: TroupeAddressNotAnnounced}
  - name: speakers that run and do not hear each other are not down
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x20"}
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'troupe_speaker_info{node="a"}', values: "1x20"}
      - {series: 'troupe_speaker_info{node="b"}', values: "1x20"}
      - {series: 'troupe_member_up{node="a", member="b"}', values: "0x20"}
      - {series: 'troupe_member_up{node="b", member="a"}', values: "0x20"}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeSpeakerCutOff", alertstate="firing", severity="warning"}', value: 1}
  - name: without speakers there is one page, not one for each address
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x20"}
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'troupe_assigned_address{service="default/web", ip="192.0.2.1"}', values: "1x20"}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeNoSpeakers", alertstate="firing", severity="critical"}', value: 1}
  - name: without any metrics there is one page
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x2 stale"}
      - {series: 'troupe_leader', values: "1x2 stale"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeNoMetrics", alertstate="firing", severity="critical"}', value: 1}
  - name: without a controller true alerts stay, until a new one reports
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x40"}
      - {series: 'troupe_speaker_info{node="a"}', values: "1x40"}
      - {series: 'troupe_unannounced_address{service="default/dns", ip="192.0.2.2", reason="no-node"}', values: "1x30 stale"}
      - {series: 'troupe_leader', values: "1x14 stale _x14 1x10"}
      - {series: 'troupe_services{pod="one", state="waiting"}', values: "1x14 stale"}
      - {series: 'metallb_allocator_addresses_in_use_total{pod="one", pool="a"}', values: "8x14 stale"}
      - {series: 'metallb_allocator_addresses_total{pod="one", pool="a"}', values: "10x14 stale"}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeServicesWaiting", alertstate="firing", pod="one", state="waiting", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeAddressNotAnnounced", alertstate="firing", service="default/dns", ip="192.0.2.2", severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="MetalLBAddressPoolUsage75Percent", alertstate="firing", pod="one", pool="a", severity="warning"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 28m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeServicesWaiting", alertstate="firing", pod="one", state="waiting", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeAddressNotAnnounced", alertstate="firing", service="default/dns", ip="192.0.2.2", severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="MetalLBAddressPoolUsage75Percent", alertstate="firing", pod="one", pool="a", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeControllerLeaders", alertstate="firing", severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 33m}
  - name: texts name the node, or else the target
    interval: 1m
    input_series:
      - {series: 'metallb_bgp_session_up{instance="192.0.2.11:9120", node="a", peer="192.0.2.1:179"}', values: "0x5"}
      - {series: 'metallb_bgp_session_up{instance="192.0.2.12:9120", peer="192.0.2.1:179"}', values: "0x5"}
    alert_rule_test:
      - eval_time: 2m
        alertname: MetalLBBGPSessionDown
        exp_alerts:
          - exp_labels: {severity: critical, instance: "192.0.2.11:9120", node: a, peer: "192.0.2.1:179"}
            exp_annotations:
              summary: a has no BGP session with 192.0.2.1:179
              description: The router 192.0.2.1:179 sends no traffic to a. `troupe status bgp` shows the reason.
          - exp_labels: {severity: critical, instance: "192.0.2.12:9120", peer: "192.0.2.1:179"}
            exp_annotations:
              summary: 192.0.2.12:9120 has no BGP session with 192.0.2.1:179
              description: The router 192.0.2.1:179 sends no traffic to 192.0.2.12:9120. `troupe status bgp` shows the reason.
  - name: layer 2 has one node for an address, even if Services share it, and BGP has several
    interval: 1m
    input_series:
      - {series: 'metallb_speaker_announced{ip="192.0.2.1", node="a", protocol="layer2"}', values: "1x10"}
      - {series: 'metallb_speaker_announced{ip="192.0.2.1", node="b", protocol="layer2"}', values: "1x10"}
      - {series: 'metallb_speaker_announced{ip="192.0.2.2", node="a", protocol="layer2", service="default/tcp"}', values: "1x10"}
      - {series: 'metallb_speaker_announced{ip="192.0.2.2", node="a", protocol="layer2", service="default/udp"}', values: "1x10"}
      - {series: 'metallb_speaker_announced{ip="192.0.2.3", node="a", protocol="bgp"}', values: "1x10"}
      - {series: 'metallb_speaker_announced{ip="192.0.2.3", node="b", protocol="bgp"}', values: "1x10"}
    promql_expr_test:
      - expr: ALERTS{alertname="TroupeAddressAnnouncedTwice", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeAddressAnnouncedTwice", alertstate="firing", ip="192.0.2.1", severity="critical"}', value: 1}
  - name: another host claims an address
    interval: 1m
    input_series:
      - {series: 'troupe_layer2_conflicts_total{instance="a"}', values: "0x3 1x10"}
      - {series: 'troupe_layer2_conflicts_total{instance="b"}', values: "7x13"}
      - {series: 'troupe_layer2_split_brains_total{instance="a"}', values: "7x13"}
      - {series: 'troupe_layer2_split_brains_total{instance="b"}', values: "0x3 2x10"}
      - {series: 'troupe_layer2_yielded_addresses{instance="b"}', values: "0x3 2x10"}
      - {series: 'troupe_layer2_split_brains_total{instance="brief"}', values: "0x4 1x9"}
      - {series: 'troupe_layer2_yielded_addresses{instance="brief"}', values: "0x4 1 0x8"}
      - {series: 'troupe_witness_conflicts{instance="a"}', values: "0x13"}
      - {series: 'troupe_witness_conflicts{instance="c"}', values: "0x3 1x10"}
    promql_expr_test:
      - expr: ALERTS{alertname=~"TroupeAddressConflict|TroupeSplitBrain", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeAddressConflict", alertstate="firing", instance="a", severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeSplitBrain", alertstate="firing", instance="b", severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeSplitBrain", alertstate="firing", instance="c", severity="critical"}', value: 1}
  - name: a Service loses its host part, also before the first scrape of a new controller
    interval: 1m
    input_series:
      - {series: 'troupe_renumbered_addresses_total{instance="a", host_part="changed"}', values: "0x30 1x10"}
      - {series: 'troupe_renumbered_addresses_total{instance="b", host_part="changed"}', values: "_x30 1x10"}
      - {series: 'troupe_renumbered_addresses_total{instance="c", host_part="changed"}', values: "1x40"}
      - {series: 'troupe_renumbered_addresses_total{instance="c", host_part="kept"}', values: "0x30 9x10"}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="TroupeHostPartChanged", alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
          - {labels: '{instance="b"}', value: 1}
  - name: one controller of two assigns addresses
    interval: 1m
    input_series:
      - {series: 'troupe_leader{instance="a"}', values: "1x10 0x10 1x10"}
      - {series: 'troupe_leader{instance="b"}', values: "0x10 0x10 1x10"}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="TroupeControllerLeaders", alertstate="firing"}', eval_time: 9m}
      - expr: ALERTS{alertname="TroupeControllerLeaders", alertstate="firing"}
        eval_time: 16m
        exp_samples: [{labels: 'ALERTS{alertname="TroupeControllerLeaders", alertstate="firing", severity="critical"}', value: 1}]
      - expr: ALERTS{alertname="TroupeControllerLeaders", alertstate="firing"}
        eval_time: 27m
        exp_samples: [{labels: 'ALERTS{alertname="TroupeControllerLeaders", alertstate="firing", severity="critical"}', value: 1}]
  # The old series end without a stale marker, as they do while Prometheus is down.
  - name: a restart of Prometheus fires nothing, although the leader and an address moved, and a Service was deleted soon after
    interval: 30s
    input_series:
      - {series: 'troupe_actors', values: "9x40"}
      - {series: 'troupe_speaker_info{node="a"}', values: "1x40"}
      - {series: 'troupe_speaker_info{node="b"}', values: "1x40"}
      - {series: 'troupe_leader{instance="old"}', values: "1x9"}
      - {series: 'troupe_leader{instance="new"}', values: "0x9 1x30"}
      - {series: 'troupe_assigned_address{instance="old", service="default/web", ip="192.0.2.1"}', values: "1x9"}
      - {series: 'troupe_assigned_address{instance="new", service="default/web", ip="192.0.2.1"}', values: "_x10 1x30"}
      - {series: 'metallb_speaker_announced{service="default/web", ip="192.0.2.1", node="a", protocol="layer2"}', values: "1x9"}
      - {series: 'metallb_speaker_announced{service="default/web", ip="192.0.2.1", node="b", protocol="layer2"}', values: "_x10 1x30"}
      - {series: 'troupe_assigned_address{instance="old", service="default/gone", ip="192.0.2.2"}', values: "1x9"}
      - {series: 'troupe_assigned_address{instance="new", service="default/gone", ip="192.0.2.2"}', values: "_x10 1 stale"}
      - {series: 'metallb_speaker_announced{service="default/gone", ip="192.0.2.2", node="b", protocol="layer2"}', values: "1x10 stale"}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[20m])', eval_time: 20m}
  - name: a lasting condition alerts, and a brief one does not
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x20"}
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'troupe_services{state="waiting", instance="a"}', values: "2x20"}
      - {series: 'troupe_services{state="waiting", instance="b"}', values: "2x5 0x15"}
      - {series: 'troupe_services{state="assigned", instance="a"}', values: "2x20"}
      - {series: 'metallb_bgp_pending_prefixes_total{peer="a"}', values: "4x20"}
      - {series: 'metallb_bgp_announced_prefixes_total{peer="a"}', values: "3x20"}
      - {series: 'metallb_bgp_session_up{peer="a"}', values: "1x20"}
      - {series: 'metallb_bgp_pending_prefixes_total{peer="b"}', values: "4x20"}
      - {series: 'metallb_bgp_announced_prefixes_total{peer="b"}', values: "0x20"}
      - {series: 'metallb_bgp_session_up{peer="b"}', values: "0x20"}
      - {series: 'metallb_bfd_session_up{peer="a"}', values: "0x20"}
      - {series: 'metallb_bfd_session_up{peer="b"}', values: "1x20"}
      - {series: 'troupe_kernel_routes_unreachable{instance="a"}', values: "1x20"}
      - {series: 'troupe_kernel_changes_failed{instance="a"}', values: "0x20"}
      - {series: 'troupe_kernel_routes_unreachable{instance="b"}', values: "0x20"}
      - {series: 'troupe_kernel_changes_failed{instance="b"}', values: "0x20"}
      - {series: 'troupe_bgp_peer_unresolved{name="a"}', values: "1x20"}
      - {series: 'troupe_witness_up{instance="a"}', values: "0x20"}
      - {series: 'troupe_witness_up{instance="b"}', values: "1x20"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 0m}
      - expr: ALERTS{alertstate="firing", severity="warning"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeServicesWaiting", alertstate="firing", instance="a", severity="warning", state="waiting"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupePrefixesNotSent", alertstate="firing", peer="a", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeBGPPeerUnresolved", alertstate="firing", name="a", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeBFDSessionDown", alertstate="firing", peer="a", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeImportedRoutesUnreachable", alertstate="firing", instance="a", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeWitnessDown", alertstate="firing", instance="a", severity="warning"}', value: 1}
  - name: a pool from DHCP is full only at its maximum, and a source that fails for long alerts
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x20"}
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'metallb_allocator_addresses_in_use_total{pool="grows"}', values: "4x20"}
      - {series: 'metallb_allocator_addresses_total{pool="grows"}', values: "4x20"}
      - {series: 'troupe_address_source_unleased{pool="grows"}', values: "28x20"}
      - {series: 'metallb_allocator_addresses_in_use_total{pool="full"}', values: "4x20"}
      - {series: 'metallb_allocator_addresses_total{pool="full"}', values: "4x20"}
      - {series: 'troupe_address_source_unleased{pool="full"}', values: "0x20"}
      - {series: 'troupe_address_source_condition{pool="grows", condition="Renewed"}', values: "0x5 1x15"}
      - {series: 'troupe_address_source_condition{pool="full", condition="Renewed"}', values: "0x20"}
    promql_expr_test:
      - expr: count by (pool) (ALERTS{alertname=~"MetalLBAddressPool.*", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{pool="full"}', value: 4}]
      - expr: ALERTS{alertname="TroupeAddressSourceFailing", alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeAddressSourceFailing", alertstate="firing", condition="Renewed", pool="full", severity="warning"}', value: 1}
  - name: a repeated event alerts, and a single one does not
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x20"}
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'troupe_bgp_session_downs_total{peer="a"}', values: "0+1x20"}
      - {series: 'troupe_bgp_session_downs_total{peer="b"}', values: "0x5 1x15"}
      - {series: 'troupe_layer2_pauses_total{instance="a"}', values: "0+1x20"}
      - {series: 'troupe_layer2_pauses_total{instance="b"}', values: "0x5 9x15"}
      - {series: 'troupe_actor_restarts_total{instance="a"}', values: "0+1x20"}
      - {series: 'troupe_actor_restarts_total{instance="b"}', values: "0x5 1x15"}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="TroupeBGPSessionFlaps", alertstate="firing", peer="a", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeNodeStarved", alertstate="firing", instance="a", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="TroupeActorsRestart", alertstate="firing", instance="a", severity="warning"}', value: 1}
  - name: a pool that is being retired alerts only while a Service waits
    interval: 1m
    input_series:
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'metallb_allocator_addresses_in_use_total{pool="old"}', values: "2x20"}
      - {series: 'metallb_allocator_addresses_total{pool="old"}', values: "2x20"}
      - {series: 'troupe_pool_retiring{pool="old"}', values: "1x20"}
      - {series: 'troupe_services{state="waiting"}', values: "0x10 1x9"}
    promql_expr_test:
      - {expr: 'ALERTS{alertname=~"MetalLBAddressPool.*"}', eval_time: 9m}
      - expr: count by (pool) (ALERTS{alertname=~"MetalLBAddressPool.*", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{pool="old"}', value: 4}]
  - name: MetalLB's alerts
    interval: 1m
    input_series:
      - {series: 'troupe_actors', values: "9x20"}
      - {series: 'troupe_leader', values: "1x20"}
      - {series: 'metallb_k8s_client_config_stale_bool{pod="a"}', values: "1x10"}
      - {series: 'metallb_k8s_client_config_stale_bool{pod="b"}', values: "0x10"}
      - {series: 'metallb_k8s_client_config_loaded_bool{pod="a"}', values: "1x10"}
      - {series: 'metallb_k8s_client_config_loaded_bool{pod="b"}', values: "0x10"}
      - {series: 'metallb_allocator_addresses_in_use_total{pool="full"}', values: "4x10"}
      - {series: 'metallb_allocator_addresses_total{pool="full"}', values: "4x10"}
      - {series: 'metallb_allocator_addresses_in_use_total{pool="most"}', values: "9x10"}
      - {series: 'metallb_allocator_addresses_total{pool="most"}', values: "10x10"}
      - {series: 'metallb_allocator_addresses_in_use_total{pool="half"}', values: "1x10"}
      - {series: 'metallb_allocator_addresses_total{pool="half"}', values: "2x10"}
      - {series: 'metallb_bgp_session_up{pod="a"}', values: "0x10"}
      - {series: 'metallb_bgp_session_up{pod="b"}', values: "1x10"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 0m}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertname="MetalLBStaleConfig", alertstate="firing", pod="a", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="MetalLBConfigNotLoaded", alertstate="firing", pod="b", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="MetalLBAddressPoolExhausted", alertstate="firing", pool="full", severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="MetalLBAddressPoolUsage75Percent", alertstate="firing", pool="full", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="MetalLBAddressPoolUsage85Percent", alertstate="firing", pool="full", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="MetalLBAddressPoolUsage95Percent", alertstate="firing", pool="full", severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="MetalLBAddressPoolUsage75Percent", alertstate="firing", pool="most", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="MetalLBAddressPoolUsage85Percent", alertstate="firing", pool="most", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="MetalLBBGPSessionDown", alertstate="firing", pod="a", severity="critical"}', value: 1}
