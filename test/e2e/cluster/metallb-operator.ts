// Leaves MetalLB's operator by the commands of the guide, while clients use layer 2 and BGP. test/README.md explains the variables.
//
//     node test/e2e/cluster/metallb-operator.ts [frr|native]

import assert from "node:assert/strict"
import fs from "node:fs"
import path from "node:path"
import { waitForRoute } from "../../../lab/actions.ts"
import { buildLabConfiguration, buildService, systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { asStringArray, getObjectAt } from "../../../common/json.ts"
import { release } from "../../../common/release.ts"
import { buildLayerTar } from "../../../deploy/image/layer.ts"
import { renderManifests } from "../../../deploy/release/files.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { startPollingClient } from "../../dev-cluster/polling-client.ts"
import { buildDemoDeployment } from "../../dev-cluster/troupe.ts"
import { readBlocks } from "../../support/docs.ts"
import { importImage, importMetallbImages, withOwnFrr } from "./metallb-images.ts"
import { metallb } from "./metallb-source.ts"
import { createReader } from "./reader.ts"

const [backend = "frr"] = process.argv.slice(2)
const source = process.env["TROUPE_TEST_METALLB_OPERATOR"]
assert(source, "Set TROUPE_TEST_METALLB_OPERATOR (test/README.md).")
const manifest = withOwnFrr(fs.readFileSync(`${source}/bin/metallb-operator.yaml`, "utf8"))

const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)
const cluster = await startCluster({ name: "operator", nodes: 2, onProgress: say })
const names = cluster.layout.nodes.map(({ name }) => name)
const kubectl = (...args: string[]) =>
  cluster.kubectl(["--namespace", systemNamespace, ...args], { timeoutMs: 300_000 })
const applyWhenAccepted = (objects: readonly object[]) =>
  pollUntil("waiting for the webhook", 240_000, () => succeeds(cluster.apply(objects)), 2_000)

async function importImages(): Promise<void> {
  const charts = fs
    .readdirSync(`${source}/bindata`, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.join(entry.parentPath, entry.name))
    .map((file) => ({ path: path.relative(source ?? "", file), content: fs.readFileSync(file) }))
  const manager = { path: "manager", content: fs.readFileSync(`${metallb.programs}/manager`), isExecutable: true }
  const layer = { description: "the operator", tar: await buildLayerTar([manager, ...charts]) }
  await importImage(cluster, /image: (\S+\/metallb-operator:\S+)/.exec(manifest)?.[1] ?? "", "manager", [layer])

  // The operator names the images in its variables, and renders the speakers' Pod itself.
  const images = [...manifest.matchAll(/(?:SPEAKER|CONTROLLER|FRR)_IMAGE\s+value: (\S+)/g)]
  const pod = [...images.map(([, image]) => `image: ${image}`), "value: frr", "/cp-tool"].join("\n")
  await importMetallbImages(cluster, pod, metallb)
}

/** Installs the operator and MetalLB, with IPv4 alone, because MetalLB's native BGP has no IPv6. */
async function install(): Promise<void> {
  await cluster.kubectl(["apply", "--server-side", "--filename=-"], { input: manifest })
  const metadata = { name: "metallb", namespace: systemNamespace }
  await applyWhenAccepted([
    { apiVersion: "metallb.io/v1beta1", kind: "MetalLB", metadata, spec: { bgpBackend: backend } },
  ])
  await pollUntil("waiting for the speakers", 60_000, () => succeeds(kubectl("get", "daemonset/speaker")), 1_000)
  await kubectl("rollout", "status", "daemonsets,deployments")

  await applyWhenAccepted(
    buildLabConfiguration(cluster.layout, true, false).map((object) => {
      const { dualStackAddressFamily: _, ...spec } = getObjectAt(object, "spec")
      const pool = object.kind === "IPAddressPool" && { addresses: asStringArray(spec["addresses"]).slice(0, 1) }
      return { ...object, spec: { ...spec, ...pool } }
    }),
  )
}

async function addService(name: string, pool?: "routed"): Promise<string> {
  await cluster.apply([buildService(name, pool)])
  const read = async () => (await cluster.kubectl(["get", "service", name, "-ojsonpath={..ingress[0].ip}"])) || false
  const ip = await pollUntil(`waiting for the address of ${name}`, 90_000, read, 500)
  if (pool) await waitForRoute(cluster, `${ip}/32`, names, 90_000)
  await waitForAllBackends(cluster, ip)
  return ip
}

try {
  await importImages()
  await cluster.apply([buildDemoDeployment(names.length)])
  await install()
  const ips = [await addService("web"), await addService("shop", "routed")]
  say(`MetalLB serves ${ips.join(" and ")} with the backend ${backend}`)

  const reader = await createReader(cluster, ips)
  fs.writeFileSync(`${reader.directory}/troupe-${release.version}.yaml`, renderManifests(process.cwd()))
  assert.match(await reader.type("troupe check | tail -n 12"), /Leave MetalLB's operator/)

  const clients = ips.map((ip) => startPollingClient(cluster.layout.client.namespace, ip))
  try {
    const guide = fs.readFileSync("docs/guides/from-metallb.md", "utf8")
    const section = /^## MetalLB's operator$[^]*?^## /m.exec(guide)?.[0] ?? ""
    for (const { text } of readBlocks("guides/from-metallb.md")) if (section.includes(text)) await reader.type(text)
    await kubectl("rollout", "status", "daemonsets,deployments")
    await addService("later", "routed")
  } finally {
    for (const client of clients) await client.stop()
  }
  say(clients.map((client) => client.summary()).join("; "))
  for (const client of clients) assert.deepEqual(client.failed(), [])

  const images = await kubectl("get", "daemonsets,deployments", "--output=jsonpath={..image}")
  assert.deepEqual(images.split(" "), Array(2).fill(`${release.image}:${release.version}`))
  await reader.type("troupe status --wait")
  await kubectl("label", "ipaddresspools", "--all", "webhook=answers")
} finally {
  await cluster.stop()
}
