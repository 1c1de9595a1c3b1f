/** A seeded story of a small cluster: edits of Services and pools, deletions, imports, restarts and long pauses. */
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { pool, service } from "../../../support/cli/small-cluster.ts"

/** Few addresses, so that Services compete for them. Each range is in one pool at most. */
export const ranges: Readonly<Record<string, readonly string[]>> = {
  "10.0.0.1-10.0.0.3": ["10.0.0.1", "10.0.0.2", "10.0.0.3"],
  "10.0.0.4-10.0.0.5": ["10.0.0.4", "10.0.0.5"],
  "10.1.0.1-10.1.0.3": ["10.1.0.1", "10.1.0.2", "10.1.0.3"],
  "fc00::1-fc00::2": ["fc00::1", "fc00::2"],
}
const addresses = Object.values(ranges).flat()
const names = ["s0", "s1", "s2", "s3", "s4"]

export type ServiceManifest = ReturnType<typeof service> & { metadata: { annotations: Record<string, string> } }

export interface PoolDraft {
  readonly addresses: readonly string[]
  readonly autoAssign: boolean
  readonly marks: Readonly<Record<string, string>>
}

export type Step =
  | { readonly kind: "service"; readonly manifest: ServiceManifest }
  | { readonly kind: "pool"; readonly name: string; readonly draft: PoolDraft }
  | { readonly kind: "delete"; readonly key: string }
  | { readonly kind: "import"; readonly key: string; readonly address: string }
  | { readonly kind: "restart" | "hour" }

export function toPoolManifest(name: string, { addresses: list, autoAssign, marks }: PoolDraft) {
  const annotations = Object.fromEntries(Object.entries(marks).map(([key, text]) => [`troupe.dev/${key}`, text]))
  return { ...pool(name, [...list], { autoAssign }), metadata: { name, namespace: "metallb-system", annotations } }
}

export function tellStory(seed: number, length: number): readonly Step[] {
  const { random } = simulate(seed).environment("dice")
  const dice = (limit: number) => random.u32() % limit
  const pick = <T>(items: readonly T[]) => items[dice(items.length)] as T
  const sometimes = <T>(oneIn: number, value: T) => (dice(oneIn) === 0 ? value : undefined)
  const pools = new Map<string, PoolDraft>()

  function editPool(name: string): Step {
    const others = [...pools].flatMap(([other, draft]) => (other === name ? [] : draft))
    const free = Object.keys(ranges).filter((range) => others.every((other) => !other.addresses.includes(range)))
    const chosen = free.filter(() => dice(3) > 0).slice(0, 3)
    const own = chosen.length > 0 ? chosen : free.slice(0, 1)
    const inside = own.flatMap((range) => ranges[range] ?? [])
    const taken = others.map(({ marks }) => marks["reservations"]).join()
    const owners = names.filter((owner) => dice(6) === 0 && !taken.includes(owner))
    const marks = omitUndefined<Record<string, string>>({
      reservations: owners.map((owner) => `default/${owner}=${pick(inside)}`).join() || undefined,
      exclude: sometimes(5, pick(inside)),
      "allow-additional-ips": sometimes(2, "true"),
    })
    const draft = { addresses: own, autoAssign: dice(4) > 0, marks }
    pools.set(name, draft)
    return { kind: "pool", name, draft }
  }

  function editService(index: number): Step {
    const name = names[index] ?? ""
    const annotations = omitUndefined<Record<string, string>>({
      "metallb.io/loadBalancerIPs": sometimes(4, pick([...addresses, "10.0.9.9", "10.9.9.9"])),
      "metallb.io/address-pool": sometimes(5, pick(["office", "public", "ofice", "other"])),
      "metallb.io/allow-shared-ip": sometimes(4, "k"),
      "troupe.dev/additional-ips": sometimes(5, pick(addresses)),
      "troupe.dev/last-addresses": sometimes(4, `default/${name} ${pick([...addresses, "none:old"])}`),
    })
    const dual = {
      clusterIPs: ["10.96.0.7", "fd00::7"],
      ipFamilies: ["IPv4", "IPv6"],
      ipFamilyPolicy: "PreferDualStack",
    }
    const spec = { ports: [{ protocol: "TCP", port: 80 + (index % 3) }], ...(index === 4 && dual) }
    return { kind: "service", manifest: service(name, { annotations, spec }) as ServiceManifest }
  }

  const chooseStep = (): Step => {
    const choice = dice(20)
    if (choice < 10) return editService(dice(names.length))
    if (choice < 14) return editPool(pick(["office", "public"]))
    if (choice < 17) return { kind: "delete", key: `default/${pick(names)}` }
    if (choice < 18) return { kind: "import", key: `default/${pick(names)}`, address: pick(addresses) }
    return { kind: dice(3) === 0 ? "hour" : "restart" }
  }
  return [editPool("office"), editPool("public"), ...Array.from({ length }, chooseStep)]
}
