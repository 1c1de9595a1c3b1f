import { UserError } from "../common/user-error.ts"
import { killActor } from "../command/admin/connect/debug-client.ts"
import * as actions from "./actions.ts"
import { moveWithConnections } from "./draining.ts"
import type { TestLab } from "./lab.ts"
import { getDebugSocketPath } from "../command/admin/connect/local-labs.ts"
import { buildService } from "./objects.ts"
import { watchRouterLog } from "./router-log.ts"
import { pollUntil } from "./wait.ts"

/** Runs one step of a scenario, prints its result, and returns it. */
export type StepRunner = (description: string, run: () => Promise<string>) => Promise<string>

/** Returns a function that runs a step and prints its result and duration. */
export function createStepRunner(report: (line: string) => void): StepRunner {
  const startMs = performance.now()
  return async (description, run) => {
    const from = performance.now()
    const result = await run()
    const now = performance.now()
    report(
      `${((now - startMs) / 1000).toFixed(2).padStart(7)} s  ok  ${description}: ${result} (${(now - from).toFixed(0)} ms)`,
    )
    return result
  }
}

/**
 * Runs the demo: assigns addresses, reaches them by ARP, NDP and BGP, and crashes actors. Then the leader's speaker dies,
 * which moves nothing, and then its node, which does.
 * @throws {UserError} at the first step that fails.
 */
export async function runLabDemo(lab: TestLab, report: (line: string) => void): Promise<void> {
  const step = createStepRunner(report)
  const verb = lab.network.kind === "real" ? "curl" : "resolve"
  await step(lab.hasRouter ? "create the layer 2 and BGP pools" : "create a layer 2 pool", async () => {
    await actions.applyConfiguration(lab)
    return "applied"
  })
  await step("gossip has converged", () => actions.waitForConvergence(lab))
  const web = await runServiceStep(step, lab, actions.addDualStackService, "web")
  await runRequestSteps(lab, step, web, (ip) => `${verb} ${ip} from the client`)
  const leader = await step(`ARP responder for ${web.ipv4}`, () => actions.waitForArpReply(lab, web.ipv4))
  await step(`NDP responder for ${web.ipv6}`, () => actions.waitForArpReply(lab, web.ipv6))
  // A speaker that has just started answers before it announces. Until then, the others may not know that it has the clients.
  await actions.waitForAnnouncements(lab, leader, [web.ipv4, web.ipv6])
  if (lab.hasDraining)
    await step(`drain and undrain ${leader} with connection draining`, async () => {
      const { to, broken } = await moveWithConnections(lab, web.ipv4)
      if (broken !== 0) throw new UserError(`${broken} open connections broke when ${web.ipv4} moved to ${to}`)
      return `no open connection broke on the way to ${to} and back`
    })
  await step(`crash the speaker's ARP and NDP thread on ${leader}`, async () => {
    await killActor(getDebugSocketPath(lab.layout, leader), "/speaker/layer2")
    return `${await actions.waitForNodeReply(lab, web.ipv4, leader)} answers again`
  })
  const router = lab.hasRouter ? await runBgpSteps(lab, step, leader) : undefined

  await step(`kill -9 the speaker on ${leader}`, async () => {
    if (!(await lab.processes.kill(leader)))
      throw new UserError(`cannot kill the speaker on ${leader} because it is not running`)
    return "dead"
  })
  for (const ip of [web.ipv4, web.ipv6])
    await step(`a client that has forgotten ${ip} is still sent to ${leader}`, async () => {
      const found = await actions.waitForArpReply(lab, ip)
      if (found !== leader) throw new UserError(`${ip} has moved to ${found}, which resets its connections`)
      return "another node answers with its MAC"
    })
  if (router !== undefined)
    await runRequestSteps(
      lab,
      step,
      router.shop,
      (ip) => `check that curl reaches ${ip} over BGP while one speaker is down`,
    )

  await step(`restart the speaker on ${leader}`, () => {
    lab.startSpeaker(leader)
    return actions.waitForConvergence(lab)
  })
  await router?.end()

  const lostMs = performance.now()
  await step(`cut the power of ${leader}`, () => actions.powerOff(lab, leader).then(() => "off"))
  const successor = await step(`wait until a surviving node answers ARP for ${web.ipv4}`, () =>
    actions.waitForArpReply(lab, web.ipv4, { not: leader }),
  )
  const elapsedSeconds = ((performance.now() - lostMs) / 1000).toFixed(2)
  report(`           address ${web.ipv4} moved from ${leader} to ${successor} in ${elapsedSeconds} s`)
  await step(`wait until a surviving node answers NDP for ${web.ipv6}`, () =>
    actions.waitForArpReply(lab, web.ipv6, { not: leader }),
  )
  await runRequestSteps(lab, step, web, (ip) => `check that the test client can ${verb} ${ip} after the failover`)
}

/** Runs a demo step that creates a dual-stack Service. Returns the addresses that the Service was assigned. */
export async function runServiceStep<Target>(
  step: StepRunner,
  target: Target,
  addService: (target: Target, name: string, pool?: string) => Promise<actions.DualStackAddresses>,
  name: string,
  pool?: string,
): Promise<actions.DualStackAddresses> {
  let addresses = { ipv4: "", ipv6: "" }
  await step(`Service ${name} gets addresses${pool === undefined ? "" : " for BGP"}`, async () => {
    addresses = await addService(target, name, pool)
    return `${addresses.ipv4}, ${addresses.ipv6}`
  })
  return addresses
}

async function runRequestSteps(
  lab: TestLab,
  step: StepRunner,
  { ipv4, ipv6 }: actions.DualStackAddresses,
  describeStep: (ip: string) => string,
): Promise<void> {
  for (const ip of [ipv4, ipv6]) await step(describeStep(ip), () => actions.waitForHttpResponse(lab, ip))
}

/** Runs the BGP part of the demo. The router's log must show that graceful restart keeps the routes through each crash. */
async function runBgpSteps(lab: TestLab, step: StepRunner, victim: string) {
  const names = lab.layout.nodes.map(({ name }) => name)
  const shop = await runServiceStep(step, lab, actions.addDualStackService, "shop", "routed")
  const prefixes = [`${shop.ipv4}/32`, `${shop.ipv6}/128`]
  for (const prefix of prefixes) await step(`the router has ${prefix}`, () => actions.waitForRoute(lab, prefix, names))
  for (const prefix of prefixes) {
    await step(`the router's kernel has an ECMP route to ${prefix}`, () => actions.waitForEcmpRoute(lab, prefix, names))
  }
  await runRequestSteps(lab, step, shop, (ip) => `curl ${ip} from the client through the BGP router`)

  const readEvents = watchRouterLog(lab.layout, prefixes)
  const waitForGracefulRestarts = (restarts: number): Promise<string> =>
    pollUntil(
      "waiting for the router to log a graceful restart of its BGP session to the crashed speaker",
      30_000,
      async () => {
        const observed = readEvents()
        if (observed.changes.length > 0)
          throw new UserError(
            `the BGP router should keep its routes when a speaker crashes, but it logged these changes: ${observed.changes.join("; ")}`,
          )
        return (
          observed.restarts >= restarts &&
          `the router logged ${observed.restarts} graceful restart${restarts === 1 ? "" : "s"} and no route changes`
        )
      },
    )

  // With the native BGP backend, each crash causes one graceful restart. With FRR it causes none, because FRR keeps the sessions
  // up while the speaker is down.
  const restartsPerCrash = lab.bgp === "native" ? 1 : 0
  const crashes = [
    [
      `crash one BGP session of the speaker on ${victim} and check that the router keeps the routes`,
      "/speaker/bgp/router",
    ],
    [`crash the speaker's BGP backend on ${victim} and check that the router keeps the routes`, "/speaker/bgp"],
  ] as const
  for (const [at, [description, path]] of crashes.slice(1 - restartsPerCrash).entries()) {
    await step(description, async () => {
      await killActor(getDebugSocketPath(lab.layout, victim), path)
      return waitForGracefulRestarts((at + 1) * restartsPerCrash)
    })
  }

  return {
    shop,
    /**
     * Ends the demo. Checks that the BGP routes survived the speaker crashes.
     * Then deletes the Service and checks that the routes are withdrawn.
     */
    async end(): Promise<void> {
      await step("BGP routes survived the speaker crashes that this demo caused", () =>
        waitForGracefulRestarts(3 * restartsPerCrash),
      )
      for (const prefix of prefixes)
        await step(`check that the router still routes ${prefix} to the nodes`, () =>
          actions.waitForRoute(lab, prefix, names),
        )

      // This step also proves that the router logs route changes. The earlier checks rely on that log.
      await step('delete the Service "shop" and check that its BGP routes are withdrawn', async () => {
        await lab.kube.remove(buildService("shop"))
        return pollUntil("waiting for the router to remove the BGP routes of the deleted Service", 30_000, async () => {
          const removed = readEvents().changes.filter((change) => change.includes("> removed "))
          return removed.length === names.length * prefixes.length && `${removed.length} routes removed`
        })
      })
    },
  }
}
