import fs from "node:fs"
import { findMissingRequirements } from "../../dev-cluster/requirements.ts"
import { runProgram } from "../../../lab/run.ts"
import { readBlocks } from "../../support/docs.ts"
import { kubernetesBuild } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { startCommand } from "./command.ts"

const missing = await findMissingRequirements()
const test = requires(kubernetesBuild, () => missing)
const separator = "--- end of block ---"

/** Removes what differs between two runs: the elected node, the client, ages and column widths. */
const normalize = (text: string): string =>
  text
    .replaceAll("the lab's client", "this machine")
    .replaceAll(/node-\d/g, "node")
    .replaceAll(/\b(\d+[ms])+\b/g, "age")
    .replaceAll(/ +/g, " ")

test("the tutorial's commands work as written, and print what it shows", async (t) => {
  t.timeout(10 * 60_000)
  const flags = /`npm run cluster -- (.*?)`/.exec(fs.readFileSync("docs/tutorial.md", "utf8"))?.[1] ?? ""
  const cluster = startCommand(...flags.split(" "), `--name=tutorial${process.pid}`)
  t.teardown(async () => {
    cluster.child.kill()
    await cluster.ended
  })
  await cluster.waitForOutput("end the cluster")
  const setup = /^Paste this.*\n\n([^]*?)\n\n/m.exec(cluster.output())?.[1] ?? t.fail(cluster.output())

  // With this cluster, the reader begins at step 1.
  const all = readBlocks("tutorial.md")
  const blocks = all.slice(all.findIndex(({ text }) => text.startsWith("helm install")))
  const steps = blocks.map(({ language, text }) => `${language === "sh" ? text : ""}echo '${separator}'`)
  const script = [setup, ...steps].join("\n")
  const { code, out, error } = await runProgram("bash", ["-ec", script], { timeoutMs: 6 * 60_000 })
  t.is(code, 0, out + error)

  const outputs = out.split(`${separator}\n`)
  for (const [i, { language, text }] of blocks.entries()) {
    if (language !== "text") continue
    const printed = outputs[i - 1] ?? ""
    for (const line of normalize(text).trimEnd().split("\n"))
      t.true(normalize(printed).includes(line), `"${line}" is missing from:\n${printed}`)
  }
})
