import fs from "node:fs"
import { fileURLToPath } from "node:url"
import { startCluster } from "../../../dev-cluster/cluster.ts"
import { getProgramPath } from "../../../dev-cluster/programs/build.ts"
import { findMissingRequirements } from "../../../dev-cluster/requirements.ts"
import { runProgram } from "../../../lab/run.ts"
import { readBlocks } from "../../support/docs.ts"
import { kubernetesBuild } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const missing = await findMissingRequirements()
const test = requires(kubernetesBuild, () => missing)
const root = fileURLToPath(new URL("../../../", import.meta.url))
const separator = "--- end of block ---"

/** Removes what differs between two runs: the elected node, ages and column widths. */
const normalize = (text: string): string =>
  text
    .replaceAll(/node-\d/g, "node")
    .replaceAll(/\b(\d+[ms])+\b/g, "age")
    .replaceAll(/ +/g, " ")

test("the tutorial's commands work as written, and print what it shows", async (t) => {
  t.timeout(10 * 60_000)
  const cluster = await startCluster({ name: `tutorial${process.pid}`, nodes: 2 })
  t.teardown(() => cluster.stop())
  const { directory, client } = cluster.layout
  await cluster.helm(["package", `${root}deploy/chart`, `--destination=${directory}/dist`])
  const blocks = readBlocks("tutorial.md")
  const script = [
    `cd ${directory}; export KUBECONFIG=${cluster.kubeconfig}`,
    `helm() { ${await getProgramPath("helm")} "$@"; }`,
    `troupe() { ${process.execPath} ${root}bin/troupe.mjs "$@"; }`,
    `curl() { ip netns exec ${client.namespace} curl "$@"; }`,
    ...blocks.map(({ language, text }) => `${language === "sh" ? text : ""}echo '${separator}'`),
  ]
  fs.writeFileSync(`${directory}/tutorial.sh`, script.join("\n"))
  const { code, out, error } = await runProgram("bash", ["-e", `${directory}/tutorial.sh`], { timeoutMs: 6 * 60_000 })
  t.is(code, 0, out + error)
  const outputs = out.split(`${separator}\n`)
  for (const [i, { language, text }] of blocks.entries()) {
    if (language !== "text") continue
    const printed = outputs[i - 1] ?? ""
    for (const line of normalize(text).trimEnd().split("\n"))
      t.true(normalize(printed).includes(line), `"${line}" is missing from:\n${printed}`)
  }
})
