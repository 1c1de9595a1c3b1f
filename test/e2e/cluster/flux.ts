// Runs Flux's real helm-controller, and plays the part of its source-controller.
import assert from "node:assert/strict"
import { createHash } from "node:crypto"
import fs from "node:fs"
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
 * @param charts The folder of each chart, by its name.
 */
export async function startFlux(cluster: DevCluster, charts: Readonly<Record<string, string>>) {
  const programs = process.env["TROUPE_TEST_FLUX"]
  assert(programs, "Set TROUPE_TEST_FLUX (test/README.md).")
  const kubectl = (...args: string[]) => cluster.kubectl(["--namespace=flux-system", ...args])

  const archives = new Map<string, Buffer>()
  for (const [name, folder] of Object.entries(charts)) {
    const destination = `${cluster.layout.directory}/charts/${name}`
    await cluster.helm(["package", folder, "--destination", destination])
    archives.set(`/${name}`, fs.readFileSync(`${destination}/${fs.readdirSync(destination)[0]}`))
  }
  const server = createServer(({ url = "" }, response) => response.end(archives.get(url)))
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

  return async (chart: string, spec: object): Promise<void> => {
    await cluster.apply([
      {
        apiVersion: "helm.toolkit.fluxcd.io/v2",
        kind: "HelmRelease",
        metadata: { name: "metallb", namespace: "flux-system" },
        spec: { ...spec, chart: { spec: { chart, sourceRef: { kind: "HelmRepository", name: chart } } } },
      },
    ])

    const request = "helmchart/flux-system-metallb"
    const isRequested = () => succeeds(kubectl("wait", request, `--for=jsonpath={.spec.chart}=${chart}`))
    await pollUntil(`waiting for Flux to ask for the chart ${chart}`, 180_000, isRequested, 1_000)

    const digest = `sha256:${createHash("sha256")
      .update(archives.get(`/${chart}`) ?? "")
      .digest("hex")}`
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${chart}`
    const status = {
      observedGeneration: Number(await kubectl("get", request, "--output=jsonpath={.metadata.generation}")),
      artifact: { url, digest, revision: digest },
    }
    await kubectl("patch", request, "--subresource=status", "--type=merge", `--patch=${JSON.stringify({ status })}`)
  }
}
