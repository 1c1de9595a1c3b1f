import { execFile } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { stringify } from "yaml"
import type { ServiceExplanation } from "../../../command/admin/planning/explain.ts"
import type { Plan } from "../../../command/admin/planning/plan.ts"
import * as actions from "../../../lab/actions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { getKubeconfigPath, createLabLayout } from "../../../lab/layout.ts"
import { buildLabConfiguration } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest } from "../../support/lab/support.ts"
import { eventually } from "../../support/until.ts"

const test = labTest("bird", "birdc")

/** Runs a command and parses its JSON output. */
const troupe = <T>(...args: readonly string[]): Promise<T> =>
  new Promise((resolve, reject) =>
    execFile(process.execPath, ["bin/troupe.mjs", ...args, "--output", "json"], (error, out, err) =>
      error === null ? resolve(JSON.parse(out) as T) : reject(new Error(err || out)),
    ),
  )

test("real speakers and a real router behave as explain and plan predict", async (t) => {
  t.timeout(300_000)
  const lab = await startTestLab(createLabLayout(`plan${process.pid}`, 3), { report: (line) => t.log(line) })
  try {
    await actions.applyConfiguration(lab)
    await actions.waitForConvergence(lab)
    const web = await actions.addService(lab, "web")
    const shop = await actions.addService(lab, "shop", "routed")
    const names = lab.layout.nodes.map(({ name }) => name)
    const leader = await actions.waitForArpReply(lab, web)
    await actions.waitForRoute(lab, `${shop}/32`, names)

    const explain = (name: string) =>
      troupe<
        ServiceExplanation & {
          readonly live: readonly { node: string; layer2: boolean; bgp: boolean }[]
        }
      >("explain", "service", `default/${name}`, "--lab", lab.layout.name)
    const explained = await explain("web")
    t.is(explained.announcements.layer2, leader)
    t.deepEqual(
      explained.live.map(({ node, layer2 }) => [node, layer2]),
      names.map((name) => [name, name === leader]),
    )
    // A speaker reports a session a moment after the router has its routes.
    await eventually(t, async (t) => {
      const routed = await explain("shop")
      t.deepEqual(
        routed.announcements.nodes.map(({ bgp }) => bgp.announces),
        routed.live.map(({ bgp }) => bgp),
      )
    })

    // Halve the pool, and stop announcing from two nodes.
    const [gone = "", ...rest] = names
    const changed = buildLabConfiguration(lab.layout).flatMap((object): LabObject[] => {
      const { kind, metadata } = object
      if (kind === "IPAddressPool" && metadata.name === "segment")
        return [{ ...object, spec: { addresses: ["192.0.2.207-192.0.2.219"] } }]
      const nodeSelectors = [
        { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "NotIn", values: [gone] }] },
      ]
      return kind === "BGPAdvertisement" ? [{ ...object, spec: { ipAddressPools: ["routed"], nodeSelectors } }] : []
    })
    const file = path.join(lab.layout.directory, "change.yaml")
    fs.writeFileSync(file, changed.map((object) => stringify(object)).join("---\n"))
    const planned = await troupe<Plan>("plan", "-f", file, "--kubeconfig", getKubeconfigPath(lab.layout))
    t.true(planned.valid)
    const [forShop, forWeb] = planned.services
    t.deepEqual([forShop?.service, forWeb?.service], ["default/shop", "default/web"])
    t.deepEqual(forShop?.announcements.bgp.stops, [{ prefix: `${shop}/32`, peers: ["router"], nodes: [gone] }])

    for (const object of changed) await lab.kube.apply(object)
    const next = forWeb?.addresses.after[0] ?? ""
    await pollUntil("waiting for the planned address", 30_000, async () =>
      (await actions.readServiceAddress(lab, "web")) === next ? next : undefined,
    )
    await actions.waitForHttpResponse(lab, next)
    t.is(await actions.waitForArpReply(lab, next), forWeb?.announcements.layer2.after ?? "no node")
    await actions.waitForRoute(lab, `${shop}/32`, rest)
    const after = await troupe<Plan>("plan", "-f", file, "--kubeconfig", getKubeconfigPath(lab.layout))
    t.deepEqual([after.services, after.objects.map(({ change }) => change)], [[], ["none", "none"]])
  } finally {
    await lab.stop()
  }
})
