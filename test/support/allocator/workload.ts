import type { PoolSpecs } from "../pools.ts"

/** Returns a random integer below `limit`. */
export type Dice = (limit: number) => number

/** The fields of a Service that the workload sets. */
export interface ServiceWish {
  readonly type: "LoadBalancer" | "ClusterIP"
  readonly annotations: Readonly<Record<string, string>>
  readonly loadBalancerIP?: string
  readonly port: number
}

/** The labels of the namespaces `private-N`, each of which is created together with its Service. */
export const privateLabels = { network: "private" }

/** The open pools are equally good and never run out. Their names change, which must move nobody. `flapping` comes and goes. */
export function choosePools(dice: Dice): PoolSpecs {
  return {
    [dice(2) === 0 ? "a" : "a2"]: ["10.0.0.0/30"],
    b: ["10.1.0.0/16", "fc00::/112"],
    private: {
      addresses: ["10.2.0.0/16", "fc02::/112"],
      serviceAllocation: { namespaceSelectors: [{ matchLabels: privateLabels }] },
    },
    tight: { addresses: ["10.0.3.0/30"], autoAssign: false },
    ...(dice(3) > 0 && { flapping: { addresses: ["10.0.4.0/30"], autoAssign: false } }),
  }
}

/** Names come back, so that Services are recreated. */
export const chooseKey = (dice: Dice): string => `tenant-${dice(2)}/s${dice(12)}`

export function chooseWish(dice: Dice): ServiceWish {
  const plain = { type: "LoadBalancer", annotations: {}, port: 80 } as const
  const from = (pool: string) => ({ "metallb.io/address-pool": pool })
  switch (dice(10)) {
    case 0:
    case 1:
      return { ...plain, annotations: from("tight") }
    case 2:
      return { ...plain, annotations: from("flapping") }
    case 3:
      return { ...plain, loadBalancerIP: `10.0.${3 + dice(2)}.${dice(4)}` }
    case 4:
      return { ...plain, annotations: { ...from("tight"), "metallb.io/allow-shared-ip": "key" }, port: 80 + dice(3) }
    case 5:
      return dice(2) === 0 ? { ...plain, type: "ClusterIP" } : plain
    default:
      return plain
  }
}
