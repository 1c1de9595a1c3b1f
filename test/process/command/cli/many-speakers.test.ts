// Commands whose output grows with the Services on each node print it as it arrives.
import { spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import http from "node:http"
import test, { type ExecutionContext } from "ava"
import { getDebugSocketPath, labRootVariable } from "../../../../command/admin/connect/local-labs.ts"
import { buildTroupeCommand } from "../../../../lab/processes.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"

const nodes = Array.from({ length: 40 }, (_, i) => `node-${10 + i}`)

/** Runs a command against false speakers. The last one answers only once the command has printed something. */
async function run(t: ExecutionContext, words: readonly string[], answer: (node: string) => object | undefined) {
  const root = temporaryDirectory()
  const directory = `${root}/troupe-many`
  fs.mkdirSync(directory)
  fs.writeFileSync(`${directory}/kubeconfig`, "")
  fs.writeFileSync(`${directory}/api.sock`, "")
  const printed = Promise.withResolvers<void>()
  for (const node of nodes) {
    const speaker = http.createServer((_, response) => {
      const body = answer(node)
      const turn = node === nodes.at(-1) ? printed.promise : Promise.resolve()
      void turn.then(() => response.writeHead(body === undefined ? 500 : 200).end(JSON.stringify(body)))
    })
    t.teardown(() => speaker.close().closeAllConnections())
    await once(speaker.listen(getDebugSocketPath({ directory }, node)), "listening")
  }

  const { command, args } = buildTroupeCommand(...words, "--lab=many")
  const child = spawn(command, args, { env: { ...process.env, [labRootVariable]: root } })
  let out = ""
  child.stdout.on("data", (chunk: Buffer) => {
    out += chunk
    printed.resolve()
  })
  const [errors] = await Promise.all([child.stderr.toArray(), once(child, "close")])
  return { out, error: errors.join(""), code: child.exitCode }
}

test("actors prints a tree before it has read the last", async (t) => {
  const mailbox = { length: 0, capacity: 1, refused: 0 }
  const root = { path: "/", kind: "root", thread: "main", uid: 0, status: "running" }
  const tree = { ...root, mailbox, handled: 0, restarts: 0, children: [] }
  const counters = { deadLetters: 0, restarts: 0, actors: 1, messages: 0 }
  const { out, ...rest } = await run(t, ["actors"], () => ({ counters, tree }))
  t.deepEqual(rest, { error: "", code: 0 })
  t.deepEqual(out.match(/^node-\d+/gm), nodes)
})

test("drain --status prints a node before it has read the last, and names the first successor", async (t) => {
  const states: Record<string, string> = {
    "node-11": "moved",
    "node-30": "announced",
    "node-47": "announced",
    "node-48": "moved",
  }
  const { out, ...rest } = await run(t, ["drain", "--status"], (node) => {
    const state = states[node]
    const web = { service: "shop/web", protocol: "layer2", ips: ["192.0.2.1"], state, isOnlyCandidate: false }
    const status = { node, command: false, services: state === undefined ? [] : [web], routes: {}, done: false }
    return node === "node-12" ? undefined : status
  })
  t.deepEqual(rest, { error: "troupe: HTTP 500\n", code: 1 })
  t.deepEqual(out.match(/^node-\d+/gm), nodes.toSpliced(2, 1))
  t.is(out.match(/node node-30 announces the Service/g)?.length, 2)
})

test("drain --status finds the successor for an address that an earlier node does not announce", async (t) => {
  const web = { service: "shop/web", protocol: "bgp", state: "announced", isOnlyCandidate: false }
  const services: Record<string, object> = {
    "node-11": { ...web, ips: ["192.0.2.1"] },
    "node-40": { ...web, ips: ["192.0.2.1", "2001:db8::1"] },
    "node-41": { ...web, ips: ["2001:db8::1"], state: "moved" },
  }
  const { out } = await run(t, ["drain", "--status"], (node) => {
    return { node, command: false, services: [services[node] ?? []].flat(), routes: {}, done: false }
  })
  t.regex(out, /node node-40 announces the Service/)
})
