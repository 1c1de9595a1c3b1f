import { linkPage } from "../common/release.ts"

/** Another load balancer that takes the Services without a class. */
export interface Rival {
  readonly name: string
  /** Matches its name in a Service's `managedFields`. */
  readonly manager: RegExp
  readonly cure: string
}

/** For `check`, `status` and `diagnose`. `command/admin/health/rivals.ts` has the sign of each. */
export const rivals = {
  serviceLb: {
    name: "k3s ServiceLB",
    manager: /^k3s/,
    cure: "Start the k3s servers with --disable=servicelb. Clients must then use the addresses from the pools, not those of the nodes",
  },
  kubeVip: {
    name: "kube-vip",
    manager: /^kube-vip/,
    cure: `Set its environment variable svc_enable to false. That can change the addresses of its Services, so first read ${linkPage("docs/guides/from-metallb.md#from-k3s-servicelb-or-kube-vip")}. Do not delete kube-vip if it holds the address of your API server`,
  },
  cilium: {
    name: "Cilium LB IPAM",
    manager: /^cilium-operator/,
    cure: "Set Cilium's Helm value defaultLBServiceIPAM to none, and restart its operator. A selector in its pools does not help",
  },
} as const satisfies Record<string, Rival>
