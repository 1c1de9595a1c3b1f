import { parse } from "yaml"
import { Counterparts, differences } from "../../support/api-server/replay.ts"
import { findApiServerBinaries, startKubeApiServer } from "../../dev-cluster/programs/api-server.ts"
import { kubeApiServerProgram } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { requests } from "./requests.ts"
import { embeddedServer } from "./servers.ts"
import { type RawResponse, rawClientOf } from "./raw-client.ts"

// Sends the same requests to a real kube-apiserver and to the embedded one, and compares status, content type, warnings and
// body. `Counterparts` pairs the values that each server generates.

requires(kubeApiServerProgram)("the embedded API server responds like a real kube-apiserver", async (t) => {
  const found = await findApiServerBinaries()
  if (typeof found === "string") throw new Error(found)
  t.timeout(1_800_000)
  const real = await startKubeApiServer(found)
  t.teardown(real.stop)
  const ours = await embeddedServer()
  t.teardown(ours.stop)
  const [requestReal, requestEmbedded] = [rawClientOf(real.kubeconfig), rawClientOf(ours.kubeconfig)]
  const known = new Counterparts()
  const differing: string[] = []
  for (const request of requests) {
    const [expected, answered] = [await requestReal(request), await requestEmbedded(request)]
    const here = differences(comparable(expected), comparable(answered), known)
    differing.push(...here.map((text) => `${request.method} ${request.path} ${JSON.stringify(request.body)}: ${text}`))
    known.forgetReleased((await requestReal({ method: "GET", path: "/api/v1/services" })).body)
  }
  t.deepEqual(differing, [])
})

/** Removes timestamps and the time-based order of managed fields. YAML is compared by value. */
function comparable({ body, ...rest }: RawResponse): unknown {
  const parsed: unknown = rest.contentType.includes("yaml") && typeof body === "string" ? parse(body) : body
  const text = JSON.stringify({ ...rest, body: parsed })
  const timeless = text.replaceAll(/"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z"/g, '"<time>"')
  return JSON.parse(timeless, (key, value: unknown) =>
    key === "managedFields" && Array.isArray(value) ? value.toSorted(byManager) : value,
  )
}

function byManager(a: unknown, b: unknown): number {
  return managerKey(a) < managerKey(b) ? -1 : 1
}

function managerKey(entry: unknown): string {
  const { manager, operation, subresource = "" } = entry as Readonly<Record<string, string>>
  return `${manager} ${operation} ${subresource}`
}
