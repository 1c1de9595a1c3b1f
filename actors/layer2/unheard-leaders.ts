import { includesInterface } from "./answers.ts"
import type { Layer2State } from "./state.ts"

/** A speaker that restarts is unheard too, but not for this long while gossip lists it. */
const lastingMs = 5000
/** A filter affects all addresses of a segment, so a sample is enough. */
const maxAddresses = 1024

/** Returns the new value of `Layer2State.unheard`. */
export function trackUnheardLeaders(state: Layer2State, nowMs: number): Layer2State["unheard"] {
  const sinceMs = new Map(
    [...findUnheardLeaders(state)].map((name) => [name, state.unheard.sinceMs.get(name) ?? nowMs]),
  )
  const lasting = [...sinceMs].flatMap(([name, atMs]) => (nowMs - atMs >= lastingMs ? name : []))
  return { sinceMs, lasting: lasting.sort() }
}

/** Finds the live leaders for which this node is a standby, and which answer no heartbeats on the address's segment. */
function findUnheardLeaders({ livenessConfig, table, watching, watchReports, resources }: Layer2State): Set<string> {
  const unheard = new Set<string>()
  if (livenessConfig?.liveness !== true) return unheard
  const alive = new Set(livenessConfig.members.flatMap(({ name, state }) => (state === "alive" ? name : [])))
  // A node can have hundreds of interfaces, but few with other speakers.
  const working = [...watchReports].filter(([, { heartbeats }]) => heartbeats.responsive.length > 0)
  for (const [ip, { role, ahead, interfaces, interfacesOf }] of table.entries.entries().take(maxAddresses)) {
    const leader = ahead?.find((name) => alive.has(name))
    if (role !== "standby" || leader === undefined || unheard.has(leader)) continue
    const isShared = (link: string) =>
      includesInterface(interfaces, link) &&
      includesInterface(interfacesOf?.[leader] ?? "all", link) &&
      resources.isOnLink(ip, link)
    const isHeard = working.some(
      ([link, { heartbeats }]) => isShared(link) && !heartbeats.unresponsive.includes(leader),
    )
    if (!isHeard && watching.values().some(isShared)) unheard.add(leader)
  }
  return unheard
}
