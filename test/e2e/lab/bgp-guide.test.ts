import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { parseAllDocuments } from "yaml"
import { fetchSpeakerStatus } from "../../../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { addService, waitForEcmpRoute, waitForHttpResponse } from "../../../lab/actions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { readKernelNextHops } from "../../../lab/router.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { excludeLabel } from "../../../decisions/announcement/fitness.ts"
import { readBlocks } from "../../support/docs.ts"
import { birdRouter, frrRouter } from "../../support/prerequisites.ts"
import { listBfddFlags } from "../../support/frr/flags.ts"
import { isNightly, requires } from "../../support/requires.ts"

const test = requires(birdRouter, frrRouter, "curl").serial
const readExamples = (name: string): readonly string[] =>
  readBlocks("guides/bgp.md").flatMap(({ language, text }) => (language === name ? text : []))

const [bird = "", birdTemplate = ""] = readExamples("bird")
const [frr = "", frrAdditions = ""] = readExamples("frr")
const [resources = "", , productionPeer = ""] = readExamples("yaml")

/** The guide's configuration after step 2, and after step 4. */
const setups = [
  { title: "the first setup", bird, frr, yaml: resources, hasBfd: false },
  {
    title: "the setup for production",
    bird: bird.replace(/^template [^]*?^}\n/m, birdTemplate),
    frr: frr + frrAdditions,
    yaml: `${resources}---\n${productionPeer}`,
    hasBfd: true,
  },
]

type Prepare = (directory: string, setup: (typeof setups)[number]) => Promise<readonly (readonly string[])[]>

/** Writes a router's configuration to the directory, and returns the commands that run it. */
const routers: Readonly<Record<string, Prepare>> = {
  async BIRD(directory, setup) {
    fs.writeFileSync(`${directory}/bird.conf`, setup.bird)
    return [["bird", "-f", "-c", `${directory}/bird.conf`, "-s", `${directory}/bird.ctl`]]
  },
  async FRR(directory, setup) {
    const daemons = { zebra: [], bfdd: listBfddFlags(directory), bgpd: [] }
    for (const name of Object.keys(daemons))
      fs.writeFileSync(`${directory}/${name}.conf`, name === "bgpd" ? setup.frr : "")
    await runProgram("chown", ["-R", "frr:frrvty", directory])
    const sockets = ["--vty_socket", directory, "-z", `${directory}/zserv`, "-P", "0"]
    return Object.entries(daemons).map(([name, more]) => {
      const files = ["-f", `${directory}/${name}.conf`, "-i", `${directory}/${name}.pid`]
      return [`/usr/lib/frr/${name}`, ...files, ...sockets, ...more]
    })
  },
}

for (const [router, prepare] of Object.entries(routers)) {
  for (const setup of setups)
    test(`${setup.title} of the BGP guide gives ${router} three paths, also after its link was away`, async (t) => {
      t.timeout(180_000)
      const lab = await startTestLab(createLabLayout(`guide${process.pid}`, 3), { report: () => undefined })
      t.teardown(() => lab.stop())

      await lab.processes.kill("router")
      const directory = `${lab.layout.directory}/guide`
      fs.mkdirSync(directory)
      fs.chmodSync(lab.layout.directory, 0o711)
      for (const [command = "", ...args] of await prepare(directory, setup)) {
        const name = command.split("/").at(-1) ?? ""
        lab.processes.start({ name, namespace: lab.layout.router.namespace, command, args })
        const socket = `${directory}/${name}.${name === "bird" ? "ctl" : "vty"}`
        await pollUntil(`waiting for ${name}`, 30_000, async () => fs.existsSync(socket))
      }
      const startedMs = performance.now()
      for (const document of parseAllDocuments(setup.yaml)) await lab.kube.apply(document.toJS() as LabObject)

      const ip = await addService(lab, "web")
      const nodes = lab.layout.nodes.map(({ name }) => name)
      await waitForEcmpRoute(lab, `${ip}/32`, nodes)
      await waitForHttpResponse(lab, ip)
      for (const node of setup.hasBfd ? nodes : []) {
        const isUp = async () =>
          (await fetchSpeakerStatus(getDebugSocketPath(lab.layout, node)))?.bfd[0]?.state === "up"
        await pollUntil(`waiting for BFD on ${node}`, 30_000, isUp)
      }

      // By default, BIRD rejects a neighbor for a minute after its link was lost. FRR does not wait, so the gate leaves it out.
      for (let cuts = router === "BIRD" || isNightly ? 2 : 0; cuts > 0; cuts--) {
        await lab.network.cutLink(lab.layout.router, true)
        await setTimeout(isNightly ? 5_000 : 2_000)
        await lab.network.cutLink(lab.layout.router, false)
        await waitForEcmpRoute(lab, `${ip}/32`, nodes)
      }

      if (isNightly && router === "BIRD" && !setup.hasBfd) {
        // BIRD 3 removes a next hop only in its next scan of the kernel. By default, its first two scans are a minute apart.
        await setTimeout(Math.max(0, startedMs + 70_000 - performance.now()))
        await lab.kube.apply({
          apiVersion: "v1",
          kind: "Node",
          metadata: { name: "node-3", labels: { [excludeLabel]: "" } },
        })
        const hasTwoHops = async () => (await readKernelNextHops(lab.layout, `${ip}/32`)).length === 2
        await pollUntil("waiting for the kernel to lose the next hop", 30_000, hasTwoHops)
      }
      t.pass()
    })
}
