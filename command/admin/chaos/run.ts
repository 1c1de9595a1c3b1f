import { setTimeout } from "node:timers/promises"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { UserError } from "../../../common/user-error.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { asObjectArray } from "../../../common/json.ts"
import type { ActorTreeNode } from "../../../supervision/introspection.ts"
import type { Daemon } from "../connect/daemons.ts"
import { fetchActorTree, fetchSpeakerStatus, killActor, NotFoundError } from "../connect/debug-client.ts"
import { fetchServices, getIngressAddresses, getServiceKey } from "../connect/select-services.ts"
import { type Kill, type ScheduleOptions, scheduleKills } from "./schedule.ts"
import type { Target, TrafficStarter } from "./traffic.ts"
import type { ChaosRun, KillRecord } from "./verdict.ts"
import type { Service } from "../../../kubernetes/objects.ts"
import { getUid } from "../../../kubernetes/client/connection/metadata.ts"

export interface ChaosOptions extends ScheduleOptions {
  readonly cluster: ApiClient
  /** The daemons whose actors are killed, and whose sessions and recovery are checked. */
  readonly daemons: readonly Daemon[]
  readonly targets: readonly Target[]
  readonly startTraffic: TrafficStarter
  readonly onKill: (kill: KillRecord, startMs: number) => void
  /** Ends the kills early. The run still waits for the recovery. */
  readonly stopped: AbortSignal
}

/** Several times the longest restart delay of an actor. */
const recoveryMs = 60_000
/** How long the client goes on after the recovery, because an address can move seconds after the kill that caused it. */
const afterMs = 3_000
const listEveryMs = 5_000

/**
 * Returns the addresses of a Service with `port`, or with its first TCP port.
 * @throws {UserError} if it has no address or no such port.
 */
export function listTargets(service: Service, port?: number): readonly Target[] {
  const name = `Service ${getServiceKey(service)}`
  const ports = asObjectArray(service.spec?.ports).flatMap(({ protocol, port }) =>
    (protocol ?? "TCP") === "TCP" ? Number(port) : [],
  )
  const chosen = ports.find((candidate) => port === undefined || candidate === port)
  if (chosen === undefined) throw new UserError(`${name} has no TCP port${port === undefined ? "" : ` ${port}`}.`)
  const ips = getIngressAddresses(service)
  if (ips.length === 0) throw new UserError(`${name} has no address.`)
  return ips.map((ip) => ({ ip, port: chosen }))
}

/**
 * Kills actors while a client sends requests, and waits for the recovery.
 * @throws {UserError} before the first kill, if a daemon refuses kills or a target does not answer.
 */
export async function runChaos(options: ChaosOptions): Promise<ChaosRun> {
  const { daemons, seed, intervalMs, stopped } = options
  const trees = new Map<string, ActorTreeNode>()
  const before: Session[] = []
  for (const daemon of daemons) {
    // No actor has this path, so this only tests the permission.
    const { error } = await kill(daemon, "/none")
    if (error !== undefined) throw new UserError(`${daemon.name}: ${error}`)
    trees.set(daemon.name, (await fetchActorTree(daemon.at)).tree)
    before.push(...(await readSessions(daemon)))
  }
  const schedule = scheduleKills(trees, options)
  const addresses = await followAddresses(options.cluster)
  const traffic = await options.startTraffic(options.targets)

  const startMs = Date.now()
  const kills: KillRecord[] = []
  for (const [i, planned] of schedule.entries()) {
    const daemon = daemons.find(({ name }) => name === planned.daemon)
    if (stopped.aborted || daemon === undefined) break
    const record = { ...planned, atMs: Date.now(), ...(await kill(daemon, planned.path)) }
    kills.push(record)
    options.onKill(record, startMs)
    await addresses.poll()
    const waitMs = Math.max(0, startMs + (i + 1) * intervalMs - Date.now())
    await setTimeout(waitMs, undefined, { signal: stopped }).catch(() => undefined)
  }

  const recovery = await awaitRecovery(daemons, before)
  await setTimeout(afterMs)
  return { seed, startMs, kills, traffic: await traffic.stop(), ...recovery, ...(await addresses.end()) }
}

async function kill({ at }: Daemon, path: Kill["path"]): Promise<Pick<KillRecord, "outcome" | "error">> {
  try {
    await killActor(at, path)
    return { outcome: "killed" }
  } catch (error) {
    if (!(error instanceof UserError)) throw error
    return error instanceof NotFoundError ? { outcome: "absent" } : { outcome: "error", error: error.message }
  }
}

/** An established BGP session. */
interface Session {
  readonly node: string
  readonly peer: string
  readonly sinceMs: number
}

async function readSessions({ name: node, component, at }: Daemon): Promise<readonly Session[]> {
  if (component !== "speaker") return []
  const status = await fetchSpeakerStatus(at)
  if (status?.synced !== true || status.sessionsUnknown) throw new UserError(`The speaker on ${node} is not ready.`)
  return status.sessions.flatMap(({ name, state, sinceMs }) =>
    state === "established" ? { node, peer: name, sinceMs } : [],
  )
}

const listStalled = ({ path, status, children }: ActorTreeNode): readonly string[] =>
  status === "running" ? children.flatMap(listStalled) : [path]

async function awaitRecovery(
  daemons: readonly Daemon[],
  before: readonly Session[],
): Promise<Pick<ChaosRun, "sessions" | "unrecovered">> {
  for (const endMs = performance.now() + recoveryMs; ; await setTimeout(1_000)) {
    const unrecovered: string[] = []
    const after: Session[] = []
    for (const daemon of daemons) {
      try {
        unrecovered.push(...listStalled((await fetchActorTree(daemon.at)).tree).map((path) => `${daemon.name}:${path}`))
        after.push(...(await readSessions(daemon)))
      } catch (error) {
        if (!(error instanceof UserError)) throw error
        unrecovered.push(daemon.name)
      }
    }

    const sessions = before.map(({ node, peer, sinceMs }) => {
      const now = after.find((session) => session.node === node && session.peer === peer)
      if (now === undefined) return { node, peer, outcome: "lost" } as const
      return { node, peer, outcome: now.sinceMs > sinceMs ? "restarted" : "kept" } as const
    })
    const isRecovered = unrecovered.length === 0 && sessions.every(({ outcome }) => outcome !== "lost")
    if (isRecovered || performance.now() > endMs) return { sessions, unrecovered }
  }
}

/** Notices changes to the addresses that LoadBalancer Services have now. `poll` lists them at most every five seconds. */
async function followAddresses(cluster: ApiClient) {
  const list = async () =>
    (await fetchServices(cluster, undefined, {})).map((service) => ({
      // A Service that is deleted and created again may get another address.
      uid: getUid(service),
      name: getServiceKey(service),
      ips: getIngressAddresses(service).toSorted().join(),
    }))
  const first = new Map((await list()).flatMap(({ uid, ips }) => (ips === "" ? [] : [[uid, ips] as const])))
  const changed = new Set<string>()
  let listedMs = performance.now()

  async function compare(): Promise<string | undefined> {
    listedMs = performance.now()
    try {
      for (const { uid, name, ips } of await list()) if ((first.get(uid) ?? ips) !== ips) changed.add(name)
      return undefined
    } catch (error) {
      if (!(error instanceof UserError)) throw error
      return error.message
    }
  }

  return {
    poll: async () => performance.now() - listedMs >= listEveryMs && compare(),
    async end(): Promise<Pick<ChaosRun, "changedServices" | "servicesError">> {
      const servicesError = await compare()
      return omitUndefined({ servicesError, changedServices: [...changed] })
    },
  }
}
