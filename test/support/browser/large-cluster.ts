import type { JSHandle } from "playwright-core"
import { createObjectSet } from "../../../command/admin/manifests/objects.ts"
import type { JsonObject } from "../../../common/json.ts"
import { buildViewModel } from "../../../command/ui/model/build-view-model.ts"
import { serveDashboard } from "../../../command/ui/web/server.ts"
import { startViewModelUpdates } from "../../../command/ui/web/updates.ts"
import { noContent } from "../dashboard/no-content.ts"

const installNamespace = "metallb-system"
const nodes = Array.from({ length: 100 }, (_, i) => `node-${String(i + 1).padStart(3, "0")}`)

/** The condition message of the one pending Service. The page must show it as text. */
export const hostileMessage = "<img src=x onerror=alert(1)>"

/** Yields the API objects of 10,000 Services on 100 nodes. */
function* largeCluster(): Iterable<JsonObject> {
  const spec = { addresses: ["10.2.0.0/16"] }
  yield {
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { name: "office", namespace: installNamespace },
    spec,
  }

  for (const [i, name] of nodes.entries()) {
    const address = { type: "InternalIP", address: `10.1.0.${i + 1}` }
    yield { apiVersion: "v1", kind: "Node", metadata: { name }, status: { addresses: [address] } }
    yield {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: `speaker-${name}`, namespace: installNamespace, labels: { component: "speaker" } },
      spec: { nodeName: name },
      status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
    }
  }

  for (let i = 0; i < 10_000; i++) {
    yield {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: `service-${i}`, namespace: "default" },
      spec: { type: "LoadBalancer" },
      status:
        i === 0
          ? { conditions: [{ type: "troupe.dev/AddressAssigned", status: "False", message: hostileMessage }] }
          : { loadBalancer: { ingress: [{ ip: `10.2.${i >> 8}.${i & 255}` }] } },
    }
    if (i > 0) yield answeredBy(i, nodes[i % nodes.length] ?? "")
  }
}

const answeredBy = (service: number, node: string): JsonObject => ({
  apiVersion: "metallb.io/v1beta1",
  kind: "ServiceL2Status",
  metadata: { name: `l2-${service}`, namespace: installNamespace },
  status: { node, serviceName: `service-${service}`, serviceNamespace: "default" },
})

/** Serves the dashboard of a cluster with the Services `service-0` to `service-9999` on `node-001` to `node-100`. */
export async function serveLargeClusterDashboard() {
  const objects = new Map(createObjectSet(largeCluster(), installNamespace))
  const around = { answering: new Map(), subnets: new Map(nodes.map((name) => [name, ["10.1.0.0/24"]])) }
  const updates = startViewModelUpdates(() =>
    buildViewModel(objects, { cluster: "large", installNamespace, loadBalancerClass: "", atMs: 0, ...around }),
  )
  updates.touch()
  await updates.after("")
  const dashboard = await serveDashboard({ ...noContent, model: updates.after }, 0)
  return {
    /** The URL to open first. It contains the access token. */
    address: dashboard.address,
    servicesUrl: `${dashboard.address.split("#")[0]}#/services`,
    /** Changes the node that announces a Service. */
    moveService(service: number, node: string): void {
      objects.set(`ServiceL2Status ${installNamespace}/l2-${service}`, answeredBy(service, node))
      updates.touch()
    },
    async close(): Promise<void> {
      updates.stop()
      await dashboard.close()
    },
  }
}

/** Scrolls the table of Services, and waits until the frame is drawn. */
export const scrollAndDraw = (table: JSHandle<Element>, topPixels: number): Promise<void> =>
  table.evaluate(async (element, top) => {
    element.scrollTop = top
    // A frame is drawn between two calls of `requestAnimationFrame`.
    for (let drawn = 0; drawn < 2; drawn++) await new Promise(requestAnimationFrame)
  }, topPixels)
