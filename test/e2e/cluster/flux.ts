// Runs Flux's real helm-controller, and plays the part of its source-controller.
import assert from "node:assert/strict"
import { createHash } from "node:crypto"
import { pollUntil } from "../../../lab/wait.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { createServer } from "node:http"
import { once } from "node:events"
import type { AddressInfo } from "node:net"

const sourceGroup = "source.toolkit.fluxcd.io"

const defineSource = (kind: string, plural: string) => ({
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: `${plural}.${sourceGroup}` },
  spec: {
    group: sourceGroup,
    scope: "Namespaced",
    names: { kind, plural },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        subresources: { status: {} },
        schema: { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } },
      },
    ],
  },
})

/**
 * Starts Flux. The function that it returns applies the HelmRelease `flux-system/metallb`, and hands its chart to Flux.
 * @param charts The packaged chart `metallb` of each HelmRepository, by the repository's name.
 */
export async function startFlux(cluster: DevCluster, charts: Readonly<Record<string, Buffer>>) {
  const programs = process.env["TROUPE_TEST_FLUX"]
  assert(programs, "Set TROUPE_TEST_FLUX (test/README.md).")
  const kubectl = (...args: string[]) => cluster.kubectl(["--namespace=flux-system", ...args])

  const server = createServer(({ url = "" }, response) => response.end(charts[url.slice(1)]))
  await once(server.listen(0, "127.0.0.1").unref(), "listening")

  await kubectl("create", "namespace", "flux-system")
  await kubectl("create", `--filename=${programs}/helm.toolkit.fluxcd.io_helmreleases.yaml`)
  await cluster.apply([defineSource("HelmChart", "helmcharts"), defineSource("OCIRepository", "ocirepositories")])
  await kubectl("wait", "crds", "--all", "--for=condition=established")
  cluster.processes.start({
    name: "helm-controller",
    command: "env",
    args: [`KUBECONFIG=${cluster.kubeconfig}`, `${programs}/helm-controller`, "--metrics-addr=0", "--health-addr=0"],
  })

  return async (source: string, spec: object): Promise<void> => {
    await cluster.apply([
      {
        apiVersion: "helm.toolkit.fluxcd.io/v2",
        kind: "HelmRelease",
        metadata: { name: "metallb", namespace: "flux-system" },
        spec: { ...spec, chart: { spec: { chart: "metallb", sourceRef: { kind: "HelmRepository", name: source } } } },
      },
    ])

    const request = "helmchart/flux-system-metallb"
    const isRequested = () => succeeds(kubectl("wait", request, `--for=jsonpath={.spec.sourceRef.name}=${source}`))
    await pollUntil(`waiting for Flux to ask for the chart of ${source}`, 180_000, isRequested, 1_000)

    const digest = `sha256:${createHash("sha256")
      .update(charts[source] ?? "")
      .digest("hex")}`
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${source}`
    const status = {
      observedGeneration: Number(await kubectl("get", request, "--output=jsonpath={.metadata.generation}")),
      artifact: { url, digest, revision: digest },
    }
    await kubectl("patch", request, "--subresource=status", "--type=merge", `--patch=${JSON.stringify({ status })}`)
  }
}
