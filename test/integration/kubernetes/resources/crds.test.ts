import { execFile } from "node:child_process"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { requires } from "../../../support/requires.ts"

const live = requires("kubectl")
const run = promisify(execFile)

live("kubectl applies deploy/crds, explains a field and lists a kind", async (t) => {
  const server = await startEmbeddedApi({ listen: [{}], definitions: [] })
  t.teardown(() => server.close())
  const cache = temporaryDirectory()
  const runKubectl = async (...args: string[]) =>
    (
      await run("kubectl", ["--server", server.url, "--cache-dir", cache, ...args], {
        env: { ...process.env, KUBECONFIG: "/dev/null" },
      })
    ).stdout
  const applied = await runKubectl("apply", "-f", fileURLToPath(new URL("../../../../deploy/crds", import.meta.url)))
  t.is(applied.trim().split("\n").length, crds.length)
  t.regex(applied, /ipaddresspools\.metallb\.io created/)
  t.regex(applied, /bgpsessionstates\.troupe\.dev created/)
  t.regex(await runKubectl("explain", "ipaddresspools.spec.addresses"), /Address ranges/)
  server.objects.put({
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { name: "blue", namespace: "default" },
    spec: { addresses: ["192.168.1.0/24"] },
  })
  const [head, row] = (await runKubectl("get", "ipaddresspools")).split("\n")
  t.deepEqual(head?.split(/\s{2,}/), ["NAME", "AUTO ASSIGN", "AVOID BUGGY IPS", "ADDRESSES"])
  t.deepEqual(row?.split(/\s{2,}/), ["blue", "true", "false", '["192.168.1.0/24"]'])

  const putStatus = (apiVersion: string, kind: string, status: Readonly<Record<string, string>>) =>
    server.objects.put({ apiVersion, kind, metadata: { name: "one", namespace: "default" }, status })
  putStatus("metallb.io/v1beta1", "ServiceL2Status", { node: "node-1", serviceName: "web", serviceNamespace: "shop" })
  t.regex(
    await runKubectl("get", "servicel2statuses"),
    /^NAME +ALLOCATED NODE +SERVICE NAME +SERVICE NAMESPACE.*\none +node-1 +web +shop/,
  )
  const session = { bgpStatus: "Established", bfdStatus: "up", establishedSince: "2026-01-02T03:04:05Z" }
  putStatus("troupe.dev/v1beta1", "BGPSessionState", { node: "node-1", peer: "10.0.0.1", ...session })
  t.regex(
    await runKubectl("get", "bgpsessionstates"),
    /^NAME +NODE +PEER +VRF +BGP +BFD +SINCE\none +node-1 +10\.0\.0\.1 +Established +up +\S+\n$/,
  )
})
