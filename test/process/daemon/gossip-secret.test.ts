import { once } from "node:events"
import fs from "node:fs"
import { connect } from "node:net"
import path from "node:path"
import test from "ava"
import { loadGossipSecret } from "../../../daemon/gossip-secret.ts"
import { startDaemon } from "../../support/controller/daemon.ts"
import { namespace, type ControllerFixture, stage } from "../../support/controller/processes.ts"
import { accelerated, connectTo, memoryLog } from "../../support/kubernetes/client/fake-api.ts"
import { until } from "../../support/until.ts"

let at: ControllerFixture
test.before(async () => {
  at = await stage()
})
test.after.always(() => at.close())

const flagsOf = (directory: string, secret = "memberlist") => ({
  text: (name: string) => (name === "ml-secret-key-path" ? directory : secret),
  number: () => 0,
  boolean: () => false,
  warnings: [],
})

test("a mounted key is read from its file byte for byte", async (t) => {
  fs.writeFileSync(path.join(at.directory, "secretkey"), Buffer.from([0x61, 0xff, 0x0a]))
  const cluster = await connectTo(at.api)
  const secret = loadGossipSecret(cluster, { flags: flagsOf(at.directory), namespace, log: memoryLog() })
  t.deepEqual([...((await secret?.key) ?? [])], [0x61, 0xff, 0x0a])
  t.is(secret?.getWaitReason(), undefined)
  t.deepEqual(cluster.counters(), [])
  t.is(loadGossipSecret(cluster, { flags: flagsOf(""), namespace, log: memoryLog() }), undefined)
})

test("a missing key is a warning only when it has been missing for 30 s", async (t) => {
  let nowMs = 0
  const log = memoryLog()
  const context = { flags: flagsOf("/nowhere", "missing"), namespace, log }
  const secret = loadGossipSecret(await connectTo(at.api), context, { ...accelerated(100), monotonicMs: () => nowMs })
  t.teardown(() => secret?.stop())
  await until(() => log.lines.length > 0, "a line")
  nowMs = 30_000
  await until(() => log.lines.length > 1, "another line")
  t.deepEqual(
    log.lines.map((line) => line.slice(0, line.indexOf(" until"))),
    ["info this node makes no layer 2 announcements", "warn this node makes no layer 2 announcements"],
  )
})

test("a key that changes between its first reading and the watch is followed", async (t) => {
  const put = (key: string) =>
    at.api.objects.put({
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "changing", namespace },
      data: { secretkey: btoa(key) },
    })
  put("first")
  const context = { flags: flagsOf("/nowhere", "changing"), namespace, log: memoryLog() }
  const secret = loadGossipSecret(await connectTo(at.api), context)
  t.teardown(() => secret?.stop())
  await secret?.key
  put("second")
  let keys: readonly string[] = []
  secret?.follow(({ active }) => (keys = active.map((key) => Buffer.from(key).toString())))
  await until(() => keys.length > 0, "a rotation", 20_000)
  t.deepEqual(keys, ["first", "second"])
})

test("the last step of a rotation is repeated, because a speaker that restarts misses it", async (t) => {
  const directory = fs.mkdtempSync(path.join(at.directory, "key-"))
  fs.writeFileSync(path.join(directory, "secretkey"), "first")
  const context = { flags: flagsOf(directory, "unrelated"), namespace, log: memoryLog() }
  const secret = loadGossipSecret(await connectTo(at.api), context, accelerated(1_000))
  t.teardown(() => secret?.stop())
  await secret?.key
  fs.writeFileSync(path.join(directory, "secretkey"), "second")
  const keyrings: string[] = []
  secret?.follow(({ active, retired }) => keyrings.push([...active, ...retired].map((key) => Buffer.from(key)).join()))
  await until(() => keyrings.filter((keys) => keys === "second").length > 1, "a repetition")
  t.is(context.log.lines.filter((line) => line.includes("rotation complete")).length, 1)
})

/** Below the ephemeral port range, so that no other socket takes it. */
const gossipPort = 31_000 + (process.pid % 1000)
const healthPort = gossipPort - 1000
async function listens(): Promise<boolean> {
  const socket = connect({ host: "127.0.0.1", port: gossipPort })
  const connected = once(socket, "connect").then(
    () => true,
    () => false,
  )
  return connected.finally(() => socket.destroy())
}

test("a speaker waits for the gossip key, follows a new one, and rejects capture and probes without a token", async (t) => {
  const speaker = startDaemon({
    directory: at.directory,
    name: "speaker",
    program: "speaker",
    args: [
      `--kubeconfig=${at.kubeconfig()}`,
      `--namespace=${namespace}`,
      "--node-name=a",
      `--health-probe-port=${healthPort}`,
      "--ml-labels=a=b",
      "--ml-bindaddr=127.0.0.1",
      `--ml-bindport=${gossipPort}`,
      "--ml-secret-key-path=/nowhere",
    ],
  })
  t.teardown(() => speaker.child.kill("SIGKILL"))

  await until(async () => /no gossip key/.test((await speaker.debugGet("/readyz")) ?? ""))
  t.regex(
    (await speaker.debugGet("/readyz")) ?? "",
    /^not ready: no gossip key: \/nowhere\/secretkey cannot be read: ENOENT; the Secret metallb-system\/memberlist cannot be read: .*not found/,
  )
  t.regex((await speaker.debugGet("/debug/status")) ?? "", /"gossip":"unknown"/)
  t.false(await listens())

  const secretkey = Buffer.from("a".repeat(22)).toString("base64")
  at.api.objects.put({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "memberlist", namespace },
    data: { secretkey },
  })
  await until(async () => (await speaker.debugGet("/readyz")) === "ok\n")
  t.true(await listens(), "a ready speaker takes part in gossip")
  t.regex((await speaker.debugGet("/debug/status")) ?? "", /"settled":true/)
  t.false(speaker.lines().some(({ msg }) => /will not be encrypted/.test(String(msg))))

  const data = { secretkey: Buffer.from("b".repeat(22)).toString("base64") }
  at.api.objects.put({ apiVersion: "v1", kind: "Secret", metadata: { name: "memberlist", namespace }, data })
  await until(() => speaker.lines().some(({ msg }) => String(msg).startsWith("gossip key rotation started")))

  for (const path of ["capture?id=a&address=192.0.2.1", "probe?service=default/web&probes=interfaces"]) {
    const post = async (headers = {}) =>
      (await fetch(`http://127.0.0.1:${healthPort}/debug/${path}`, { method: "POST", headers })).status
    t.deepEqual([await post(), await post({ authorization: "Bearer of-another-user" })], [401, 403], path)
  }
  speaker.child.kill("SIGTERM")
  t.is(await speaker.ended, 0)
})
