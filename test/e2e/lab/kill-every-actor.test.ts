import type { ExecutionContext } from "ava"
import { fetchActorTree, killActor, NotFoundError } from "../../../command/admin/connect/debug-client.ts"
import * as actions from "../../../lab/actions.ts"
import { listActorPaths } from "../../../lab/interact.ts"
import { type TestLab, startTestLab } from "../../../lab/lab.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { watchRouterLog } from "../../../lab/router-log.ts"
import { runIpBatch } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest, troupe } from "../../support/lab/support.ts"

const test = labTest("bird", "birdc")

test("killing any actor or thread leaves every address where it was and traffic working, and the router notices nothing", async (t) => {
  t.timeout(400_000)
  const lab = await startTestLab(createLabLayout(`kill${process.pid}`, 3), { report: (line) => t.log(line) })
  try {
    await actions.applyConfiguration(lab)
    await actions.waitForConvergence(lab)
    const web = await actions.addService(lab, "web")
    const { ipv4: shop, ipv6: shop6 } = await actions.addDualStackService(lab, "shop", "routed")
    const prefixes = [`${shop}/32`, `${shop6}/128`]
    const names = lab.layout.nodes.map(({ name }) => name)
    const leader = await actions.waitForArpReply(lab, web)
    for (const prefix of prefixes) await actions.waitForRoute(lab, prefix, names)

    const atRouter = watchRouterLog(lab.layout, prefixes)
    const other = names.find((name) => name !== leader) ?? ""
    let killed = 0
    for (const process of ["controller", leader, other]) {
      for (const path of await paths(lab, process)) {
        const { restarts } = atRouter()
        // An actor that stopped with its parent restarts soon. The test fails if one does not.
        await pollUntil(`waiting for ${path} of ${process} to be there`, 15_000, () => kill(lab, process, path))
        killed++
        // The next kill must not hit a BGP session that is still restarting.
        if (["/speaker", "/speaker/bgp", "/speaker/bgp/router"].includes(path))
          await pollUntil("waiting for the graceful restart", 30_000, async () => atRouter().restarts > restarts)

        const what = `after ${path} of ${process} was killed`
        t.is(await actions.readServiceAddress(lab, "web"), web, what)
        t.is(await actions.readServiceAddress(lab, "shop"), shop, what)
        // A standby may answer while the leader's thread is down. The address returns afterwards.
        t.is(await actions.waitForNodeReply(lab, web, leader), leader, what)
        for (const prefix of prefixes) await actions.waitForRoute(lab, prefix, names, 20_000)
        // Graceful restart: the router keeps the routes of a session that comes back.
        t.deepEqual(atRouter().changes, [], what)
        t.regex(await actions.waitForHttpResponse(lab, shop, 10_000), /answers at/, what)
      }
    }

    t.log(`${killed} actors and threads were killed, one after the other`)
    t.true(killed > 25)
    t.true(atRouter().restarts >= 4, "session and thread, on two nodes")

    // Allocation still works: a new Service gets the next free address.
    const late = await actions.addService(lab, "late")
    t.is(late, "192.0.2.201")
    t.regex(await actions.waitForHttpResponse(lab, late), /answers at/)
    for (const process of ["controller", ...names])
      t.is(lab.processes.restarts(process), 0, `${process} was never restarted`)
    await checkChaosCommand(t, lab)
  } finally {
    await lab.stop()
  }
})

/** Runs `troupe chaos` twice with one seed: undisturbed, and while the client cannot reach one of the Services. */
async function checkChaosCommand(t: ExecutionContext, lab: TestLab): Promise<void> {
  const start = () => troupe(["chaos", "web", "shop", `--lab=${lab.layout.name}`, "--seed=1", "--duration=3s"])
  const listKills = (out: string) => out.match(/(?<=(killed |skipped) {2})\S+/g)
  const passed = await start().ended
  t.is(passed.code, 0, passed.out)
  t.regex(passed.out, /^192\.0\.2\.200:80 +[1-9]\d+ +0 +0 +\d\.\d\d s$/m)
  t.regex(passed.out, /PASSED: \d kills? with --seed 1/)

  const second = start()
  await pollUntil("waiting for the first kill", 60_000, async () => listKills(second.output()) ?? undefined)
  await runIpBatch(lab.layout.client.namespace, ["route add unreachable 192.0.2.200"])
  await pollUntil("waiting for the last kill", 60_000, async () => listKills(second.output())?.length === 3)
  await runIpBatch(lab.layout.client.namespace, ["route del unreachable 192.0.2.200"])
  const failed = await second.ended
  t.is(failed.code, 2, failed.out)
  t.regex(failed.out, /FAILED: .*\n {2}\d+ requests to 192\.0\.2\.200:80 failed/)
  t.deepEqual(listKills(failed.out), listKills(passed.out))
}

async function kill(lab: TestLab, process: string, path: string): Promise<true | undefined> {
  try {
    await killActor(getDebugSocketPath(lab.layout, process), path)
    return true
  } catch (error) {
    if (error instanceof NotFoundError) return undefined
    throw error
  }
}

async function paths(lab: TestLab, process: string): Promise<string[]> {
  return listActorPaths((await fetchActorTree(getDebugSocketPath(lab.layout, process))).tree)
}
