// Partitions a segment while both halves can reach a real Redis. Both nodes announce, and the split brain is reported.
import http from "node:http"
import fs from "node:fs"
import test from "ava"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { addService, applyConfiguration } from "../../../lab/actions.ts"
import { type TestLab, startTestLab } from "../../../lab/lab.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { runIpBatch } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest } from "../../support/lab/support.ts"
import { RedisServer } from "../../support/witness/redis-server.ts"

const live = labTest("redis-server", "redis-cli")
const minute = 60_000

let lab: TestLab | undefined
const redis = new RedisServer("--requirepass", "for-this-test")
const password = `${redis.socket}.password`

test.after.always(async () => {
  await lab?.stop()
  await redis.remove()
})

function statusOf(of: TestLab, node: string): Promise<SpeakerStatus | undefined> {
  return new Promise((resolve) => {
    const at = {
      socketPath: getDebugSocketPath(of.layout, node),
      path: "/debug/status",
      timeout: 2000,
      agent: false,
    }
    const request = http.get(at, (response) => {
      let body = ""
      response.setEncoding("utf8").on("data", (text: string) => {
        body += text
      })
      response.on("end", () => resolve(JSON.parse(body) as SpeakerStatus | undefined))
    })
    request.on("timeout", () => request.destroy(new Error("late")))
    request.on("error", () => resolve(undefined))
  })
}

live("in a partition both nodes announce and Events name them, and one is left after it heals", async (t) => {
  t.timeout(5 * minute)
  fs.writeFileSync(password, "for-this-test\n")
  await redis.start()
  const speakerFlags = [`--witness=${redis.url}`, `--witness-password-file=${password}`, "--witness-prefix=lab:"]
  const it = await startTestLab(
    createLabLayout(`witness-${process.pid}`, 3),
    { report: () => undefined },
    { speakerFlags },
  )
  lab = it
  await applyConfiguration(it)
  const address = await addService(it, "web")
  const nodes = it.layout.nodes.map(({ name }) => name)

  const witnesses = async () =>
    (await Promise.all(nodes.map(async (name) => ({ name, status: await statusOf(it, name) })))).map(
      ({ name, status }) => ({ name, ...status?.witness, alive: status?.gossip }),
    )
  const claiming = async () => (await witnesses()).filter(({ claims = 0 }) => claims > 0).map(({ name }) => name)
  const settled = () =>
    pollUntil("waiting for one node alone to claim the address", minute, async () => {
      const all = await witnesses()
      const [leader, ...others] = all.filter(({ claims = 0 }) => claims > 0)
      return others.length === 0 && all.every(({ conflicts }) => conflicts?.length === 0) ? leader?.name : undefined
    })

  await pollUntil("waiting for all to be members", minute, async () => {
    const all = await witnesses()
    const joined = all.every(({ alive }) => typeof alive === "object" && alive.speakers.length === nodes.length)
    return joined ? true : undefined
  })
  const leader = await settled()
  // A standby can finish its first Redis request later than the leader.
  await pollUntil("waiting for all speakers to reach Redis", minute, async () =>
    (await witnesses()).every(({ up }) => up === true),
  )

  const { namespace } = it.layout.switch
  await runIpBatch(namespace, [
    "link add other type bridge stp_state 0",
    "link set other up",
    `link set ${leader} master other`,
  ])
  const both = await pollUntil("waiting for two nodes to claim the address", minute, async () => {
    const now = await claiming()
    return now.length === 2 ? now : undefined
  })
  const macOf = (node: string) => [...it.macs].find(([, name]) => name === node)?.[0] ?? "?"
  const events = await pollUntil("waiting for an Event from both", minute, async () => {
    const all = (await it.kube.list("/api/v1/events")) as unknown as { reason?: string; message?: string }[]
    const found = all.filter(
      ({ reason, message }) => reason === "splitBrain" && message?.includes("Redis (--witness) shows"),
    )
    return found.length === 2 ? found.map(({ message = "" }) => message) : undefined
  })
  for (const message of events) {
    for (const part of [address, ...both, ...both.map(macOf)]) t.true(message.includes(part), `${part}: ${message}`)
  }
  const split = (await witnesses()).filter(({ name }) => both.includes(name))
  t.deepEqual(
    split.map(({ conflicts, counts }) => [conflicts?.length, counts?.splits]),
    [
      [1, 1],
      [1, 1],
    ],
    "each goes on serving its side",
  )

  await runIpBatch(namespace, [`link set ${leader} master lan`])
  const after = await settled()
  t.is(await redis.cli("-a", "for-this-test", "--no-auth-warning", "HKEYS", `lab:claims:${address}`), after)

  // A node claims an address that it took over before gossip makes it the elected one.
  await pollUntil(
    `waiting for ${after} to be elected`,
    minute,
    async () => (await statusOf(it, after))?.services[0]?.layer2.announced,
  )

  // The speakers keep working without the witness.
  await redis.kill()
  await pollUntil("waiting for all to miss it", minute, async () =>
    (await witnesses()).every(({ up }) => up === false) ? true : undefined,
  )
  t.is((await statusOf(it, after))?.services[0]?.layer2.announced, true)
  for (const name of [...nodes, "controller"]) {
    const log = fs.readFileSync(`${it.layout.directory}/${name}.log`, "utf8")
    t.false(log.includes("for-this-test"), `${name}: the password is in the log`)
    // On a loaded machine, an earlier request can time out too. Each outage is logged once.
    const count = (state: string) => log.split(`the Redis server for split-brain detection is ${state}`).length - 1
    if (name !== "controller") t.is(count("unreachable"), count("reachable again") + 1, name)
  }
})
