import { writeFileSync } from "node:fs"
import { createServer, type IncomingMessage, type ServerResponse } from "node:http"
import type { AddressInfo } from "node:net"
import { json } from "node:stream/consumers"
import { setTimeout as sleep } from "node:timers/promises"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import type { Dice } from "../../support/allocator/workload.ts"

const verbs = { GET: "get", POST: "create", PUT: "update", PATCH: "patch", DELETE: "delete" } as const

/**
 * Starts a proxy to the API server that delays watch events, and refuses, delays or does not answer writes of Services. It adds
 * `state.writeMs` to every write, and writes its address to the file `kubeconfig`.
 */
export async function startFaultyProxy(client: ApiClient, dice: Dice, kubeconfig: string) {
  const state = { isFaulty: true, writeMs: 0, refused: 0, late: 0, unanswered: 0 }
  const lag = () => sleep(state.isFaulty && dice(15) === 0 ? dice(2_000) : 0)

  async function forward(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { url: path = "", method = "GET", headers } = request
    const verb = verbs[method as keyof typeof verbs]
    const body = verb === "get" || verb === "delete" ? undefined : await json(request)
    const closed = new AbortController()
    if (verb === "get") response.on("close", () => closed.abort())
    const contentType = headers["content-type"] ?? "application/json"
    const send = () => client.open({ verb, path, resource: "proxy", body, contentType, signal: closed.signal })

    const isStatusWrite = verb === "update" && path.includes("/services/")
    const fault = state.isFaulty && isStatusWrite ? (["refused", "late", "unanswered"] as const)[dice(20)] : undefined
    if (verb !== "get") await sleep(state.writeMs)
    if (isStatusWrite) await lag()
    if (fault !== undefined) {
      state[fault]++
      response.writeHead(fault === "refused" ? 500 : 504).end()
      if (fault === "refused") return
      await sleep(fault === "late" ? dice(15_000) : 0)
      const ignored = await send()
      return void (ignored.ok && ignored.value.resume())
    }

    const answer = await send()
    if (!answer.ok) {
      const { error } = answer
      if (error.kind === "unreachable") return void response.destroy()
      return void response.writeHead(error.status).end(JSON.stringify({ ...error, kind: "Status", code: error.status }))
    }

    response.writeHead(200, { "content-type": "application/json" }).flushHeaders()
    for await (const chunk of answer.value) {
      if (path.includes("watch=true") && !path.includes("/leases")) await lag()
      response.write(chunk)
    }
    response.end()
  }

  const server = createServer((request, response) => void forward(request, response).catch(() => response.destroy()))
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve))
  const contexts = [{ name: "proxy", context: { cluster: "proxy", user: "proxy" } }]
  const clusters = [
    { name: "proxy", cluster: { server: `http://127.0.0.1:${(server.address() as AddressInfo).port}` } },
  ]
  writeFileSync(
    kubeconfig,
    JSON.stringify({ clusters, users: [{ name: "proxy", user: {} }], contexts, "current-context": "proxy" }),
  )
  return { state, close: () => server.close().closeAllConnections() }
}
