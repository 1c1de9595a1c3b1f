import type { Member } from "../../../cluster/messages.ts"
import { nodeMetaVersion, type NodeMeta } from "../../../cluster/node-meta.ts"
import type { ServiceEndpoints } from "../../../config/objects.ts"
import { poolNamed } from "../configuration.ts"
import { member, plain } from "./harness.ts"

/** The three nodes of the harness, and more. */
export const nodeNames = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => ["alpha", "bravo", "charlie"][i] ?? `node-${i}`)

/** A gossip member that is a Troupe speaker. */
export const troupeMember = (name: string, state: Member["state"] = "alive", meta: Partial<NodeMeta> = {}): Member => ({
  ...member(name, state),
  nodeMeta: { version: nodeMetaVersion, macs: ["02:00:00:00:00:01"], ...meta },
})

export const fastFailover = { liveness: true, conflictPolicy: "defend", detectionMs: 1500, restartMs: 60_000 } as const

export const dualStack = { ...plain, pools: [poolNamed("first", { addresses: ["198.18.0.0/16", "2001:db8::/64"] })] }

export const families = {
  IPv4: (index: number) => `198.18.${index >> 7}.${1 + (index & 127)}`,
  IPv6: (index: number) => `2001:db8::${(index + 1).toString(16)}`,
}

/** Endpoints of the Service `default/NAME`. Terminating endpoints still serve. */
export const endpointsOn = (
  name: string,
  ready: readonly string[],
  terminating: readonly string[] = [],
): ServiceEndpoints => ({
  key: `default/${name}`,
  endpoints: [...ready, ...terminating].map((nodeName, i) => ({
    addresses: [`10.244.0.${i + 1}`],
    nodeName,
    ready: i < ready.length,
    serving: true,
  })),
})
