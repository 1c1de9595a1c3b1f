import { gzipSync } from "node:zlib"
import type { JsonObject } from "../../../kubernetes/client/json.ts"
import { home, machines, pool, resource, service } from "./small-cluster.ts"

/** An installed MetalLB as an API server shows it, cut down to what somebody reads. */

interface Ways {
  /** The speaker's METALLB_BGP_TYPE. */
  readonly bgp?: string
  /** By Helm, with these values; absent: by manifests. */
  readonly values?: JsonObject
  /** By MetalLB's chart, and not by Helm. */
  readonly rendered?: boolean
  readonly controllerArgs?: readonly string[]
}

const workload = (kind: string, container: JsonObject, metadata: JsonObject): JsonObject => ({
  apiVersion: "apps/v1",
  kind,
  metadata: { name: String(container["name"]), namespace: home, ...metadata },
  spec: {
    selector: { matchLabels: { component: container["name"] } },
    template: { metadata: { labels: { component: container["name"] } }, spec: { containers: [container] } },
  },
})

/** As Helm stores it: JSON, gzip, base64, and the base64 of every Secret. */
export function helmRelease(name: string, version: number, status: string, config: JsonObject): JsonObject {
  const release = { name, version, config, chart: { metadata: { name: "metallb", version: "0.16.1" }, values: {} } }
  const text = gzipSync(JSON.stringify(release)).toString("base64")
  return {
    apiVersion: "v1",
    kind: "Secret",
    type: "helm.sh/release.v1",
    metadata: {
      name: `sh.helm.release.v1.${name}.v${version}`,
      namespace: home,
      labels: { owner: "helm", name, status, version: String(version) },
    },
    data: { release: Buffer.from(text).toString("base64") },
  }
}

export function installedMetalLB({
  bgp,
  values,
  rendered = false,
  controllerArgs = [],
}: Ways = {}): readonly JsonObject[] {
  const metadata = {
    annotations: values === undefined ? {} : { "meta.helm.sh/release-name": "lb" },
    labels: values === undefined && !rendered ? {} : { "helm.sh/chart": "metallb-0.16.1" },
  }
  return [
    workload(
      "DaemonSet",
      {
        name: "speaker",
        image: "quay.io/metallb/speaker:v0.16.1",
        env: bgp === undefined ? [] : [{ name: "METALLB_BGP_TYPE", value: bgp }],
      },
      metadata,
    ),
    workload(
      "Deployment",
      { name: "controller", image: "quay.io/metallb/controller:v0.16.1", args: ["--port=7472", ...controllerArgs] },
      metadata,
    ),
    ...(values === undefined
      ? []
      : [helmRelease("lb", 1, "superseded", { gone: true }), helmRelease("lb", 2, "deployed", values)]),
    ...machines,
    pool("a", ["10.0.0.0/24"]),
    resource("L2Advertisement", "l2"),
    service("web", { ip: "10.0.0.1", pool: "a" }),
  ]
}

export const frrDefinition = (plural: string, annotations: JsonObject = {}): JsonObject => ({
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: `${plural}.frrk8s.metallb.io`, annotations },
})

export const frrConfiguration = (name: string): JsonObject => ({
  apiVersion: "frrk8s.metallb.io/v1beta1",
  kind: "FRRConfiguration",
  metadata: { name, namespace: home },
  spec: {},
})
