import { setTimeout } from "node:timers/promises"
import { fetchActorTree, killActor } from "../command/admin/connect/debug-client.ts"
import type { ActorTreeNode } from "../supervision/introspection.ts"
import { type KeyboardShortcut, type LabScreenExtension, runTop } from "../command/ui/terminal/run.ts"
import * as actions from "./actions.ts"
import { moveWithConnections } from "./draining.ts"
import type { TestLab } from "./lab.ts"
import type { Host } from "./layout.ts"
import { getDebugSocketPath } from "../command/admin/connect/local-labs.ts"
import { buildService, systemNamespace } from "./objects.ts"
import { createLabObserver, type LabState } from "./observe.ts"
import { listLabHints } from "./view.ts"
import { pollUntil } from "./wait.ts"

/**
 * Shows the `troupe top` screen with extra keyboard shortcuts that control the local test cluster. Without a terminal, prints
 * changes as text instead. Returns the exit code.
 */
export async function runInteractiveLab(
  lab: TestLab,
  screen: Pick<LabScreenExtension, "banner" | "listen">,
  stopped: AbortSignal,
): Promise<number> {
  await actions.applyConfiguration(lab)
  await lab.kube.apply(buildService("web", undefined, true))
  if (lab.hasRouter) await lab.kube.apply(buildService("shop", "routed", true))
  if (process.stdout.isTTY && process.stdin.isTTY) {
    const readState = createLabObserver(lab)
    // The first screen would call the Services broken. If they take too long, it does, and says why.
    console.log("Waiting for the Services to answer …")
    const isUp = async () => stopped.aborted || (await readState()).services.every(({ ok }) => ok)
    await pollUntil("waiting for the Services", 20_000, isUp, 200).catch(() => undefined)
    const options = { lab: lab.layout.name, troupeNamespace: systemNamespace }
    const observeLab = async () => toScreenContent(lab.layout.nodes, await readState())
    await runTop(options, stopped, {
      observe: observeLab,
      keys: defineKeys(lab, []),
      hints: [...keyHelp, ...(lab.hasDraining ? [drainingHelp] : []), "", ...listLabHints(lab)],
      ...screen,
    })
  } else await printChanges(lab, stopped)
  console.log("Stopping the lab …")
  return 0
}

/** Converts the lab client's HTTP results and the router's BGP routes to the form that the terminal UI shows. */
export function toScreenContent(nodes: readonly Host[], { services, routes }: LabState) {
  // The response ends with the address, which the row has already.
  const answers = services.flatMap(({ ip, answer = "no answer", ok }) =>
    ip === undefined ? [] : [[ip, { text: answer.replace(` at ${ip}`, ""), ok }] as const],
  )
  const table = routes.map(
    ({ prefix, nextHops }) => [prefix, nextHops.map((hop) => getNodeName(nodes, hop)).join(", ")] as const,
  )
  return { client: new Map(answers), routes: table }
}

const getNodeName = (nodes: readonly Host[], address: string): string =>
  nodes.find((node) => node.address === address || node.address6 === address)?.name ?? address

/** Returns a line for each address and route that is new, changed or gone. Which backend answered is no change. */
export function describeChanges(before: LabState, after: LabState): readonly string[] {
  const describe = ({ services, routes }: LabState) =>
    new Map<string, string>([
      ...services.map(({ name, ip, arp, ok }): [string, string] =>
        ip === undefined
          ? [name, "is pending"]
          : [`${name} ${ip}`, `${ok ? "answers" : "does not answer"}${arp ? ` via ${arp}` : ""}`],
      ),
      ...routes.map(({ prefix, nextHops }): [string, string] => [
        `route ${prefix}`,
        `via ${nextHops.toSorted().join(", ")}`,
      ]),
    ])
  const [old, now] = [describe(before), describe(after)]
  const isAssigned = (subject: string) => after.services.some(({ name }) => name === subject)
  return [
    ...old
      .keys()
      .filter((subject) => !now.has(subject) && !isAssigned(subject))
      .map((subject) => `${subject} is gone`),
    ...now
      .entries()
      .filter(([subject, state]) => old.get(subject) !== state)
      .map((entry) => entry.join(" ")),
  ]
}

async function printChanges(lab: TestLab, stopped: AbortSignal): Promise<void> {
  for (const line of listLabHints(lab)) console.log(line)
  const readState = createLabObserver(lab)
  let previous: LabState = { services: [], routes: [] }
  while (!stopped.aborted) {
    const observed = await readState().catch(() => previous)
    for (const line of describeChanges(previous, observed)) console.log(line)
    previous = observed
    await setTimeout(500, undefined, { signal: stopped }).catch(() => undefined)
  }
}

const keyHelp = [
  "Press k to kill the speaker of Service web. It restarts by itself.",
  "Press n to cut the power of that node. Another takes over. Press r to undo it.",
  "Press a to crash a random component of a speaker. The component then restarts.",
  "Press s to add a Service. Press d to delete the last added Service.",
]
const drainingHelp = "Press m to move Service web away and back. Its connections stay open."

function defineKeys(lab: TestLab, added: string[]): Readonly<Record<string, KeyboardShortcut>> {
  return {
    k: {
      label: "kill speaker",
      act: () =>
        withLeader(lab, async (leader) => {
          await lab.processes.kill(leader)
          // As a kubelet would. A speaker that stays away loses its addresses.
          lab.startSpeaker(leader)
          return `Killed the speaker on ${leader}, and started it again.`
        }),
    },
    n: {
      label: "kill node",
      act: () =>
        withLeader(lab, async (leader, ip) => {
          const lostMs = performance.now()
          await actions.powerOff(lab, leader)
          if (!isAnyRunning(lab)) return `Cut the power of ${leader}. No speaker is left. Press r to restart all.`
          const successor = await actions.waitForArpReply(lab, ip, { not: leader })
          return `Cut the power of ${leader}. Failover to ${successor} took ${Math.round(performance.now() - lostMs)} ms.`
        }),
    },
    ...(lab.hasDraining && {
      m: {
        label: "move",
        act: () =>
          withLeader(lab, async (leader, ip) => {
            const { to, broken } = await moveWithConnections(lab, ip)
            return `Moved web from ${leader} to ${to} and back. ${broken} open connections broke.`
          }),
      },
    }),
    r: {
      label: "start",
      async act() {
        const down = lab.layout.nodes.filter(({ name }) => !lab.processes.isRunning(name))
        for (const { name } of down) await actions.powerOn(lab, name)
        return describeRestart(
          down.map(({ name }) => name),
          lab.layout.nodes.length,
        )
      },
    },
    a: {
      label: "kill actor",
      async act() {
        const nodes = lab.layout.nodes.filter(({ name }) => lab.processes.isRunning(name))
        const node = pick(nodes)
        if (!node) return "no speaker is running"
        const socket = getDebugSocketPath(lab.layout, node.name)
        const path = pick(listActorPaths((await fetchActorTree(socket)).tree)) ?? "/speaker"
        await killActor(socket, path)
        return `Crashed the component ${path} on ${node.name}. It restarts by itself.`
      },
    },
    s: {
      label: "add",
      async act() {
        const name = `extra-${added.length + 1}`
        added.push(name)
        return `Service ${name} got the address ${await actions.addService(lab, name)}`
      },
    },
    d: {
      label: "delete",
      async act() {
        const name = added.pop()
        if (name === undefined)
          return "Only Services that you added can be deleted, and there are none. Press s to add one."
        await lab.kube.remove(buildService(name))
        return `deleted Service ${name}`
      },
    },
  }
}

/** Says why nothing happens for a while. A node is held down only if another one has replaced it. */
export function describeRestart(started: readonly string[], nodeCount: number): string {
  if (started.length === 0) return "No node is down."
  if (started.length === nodeCount) return "Started all nodes."
  const subject = started.length === 1 ? started.join() : `${started.length} nodes`
  return `Started ${subject}. Addresses return after a hold-down of 30 s or more.`
}

/** Calls `act` with the node that has the clients of Service web. */
async function withLeader(lab: TestLab, act: (leader: string, ip: string) => Promise<string>): Promise<string> {
  const ip = await actions.readServiceAddress(lab, "web")
  if (ip === undefined) return 'Service "web" has no address yet'
  return act(await actions.waitForArpReply(lab, ip, { limitMs: 2_000 }), ip)
}

const isAnyRunning = ({ layout, processes }: TestLab): boolean =>
  layout.nodes.some(({ name }) => processes.isRunning(name))

const pick = <T>(from: readonly T[]): T | undefined => from[Math.floor(Math.random() * from.length)]

/** Returns all actor paths in the tree, with parents before children. */
export function listActorPaths(supervisionTree: ActorTreeNode): string[] {
  const { path, children } = supervisionTree
  return [...(path === "/" ? [] : [path]), ...children.flatMap(listActorPaths)]
}
