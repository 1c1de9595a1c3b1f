import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { fileURLToPath } from "node:url"
import { pollUntil } from "../../../lab/wait.ts"

/** Starts `npm run cluster -- …`, and collects its output. */
export function startCommand(...args: readonly string[]) {
  const child = spawn(process.execPath, [
    fileURLToPath(new URL("../../dev-cluster/command.ts", import.meta.url)),
    ...args,
  ])
  let output = ""
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      output += text
    })
  }
  const ended = new Promise<number | null>((resolve) => child.once("close", resolve))
  const waitForOutput = async (text: string) => {
    await pollUntil(`waiting for "${text}"`, 300_000, async () => output.includes(text) || child.exitCode !== null)
    assert(output.includes(text), `The command ended before it printed "${text}":\n${output}`)
  }
  return { child, ended, waitForOutput, output: () => output }
}
