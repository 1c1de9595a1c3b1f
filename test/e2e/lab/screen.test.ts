import { spawn } from "node:child_process"
import { once } from "node:events"
import { labTest } from "../../support/lab/support.ts"
import { until } from "../../support/until.ts"

const test = labTest("script")

test("the lab's screen neither calls its traffic untested, nor promises where the clients will be", async (t) => {
  const command = `stty rows 24 cols 80; exec '${process.execPath}' bin/troupe.mjs lab --name=screen${process.pid} --nodes=1`
  const terminal = spawn("script", ["-qec", command, "/dev/null"])
  const ended = once(terminal, "close")
  t.teardown(() => void terminal.kill())
  let shown = ""
  terminal.stdout.on("data", (data) => (shown += String(data)))
  const waitFor = (text: string) => until(() => shown.includes(text), `the screen shows "${text}"`, 90_000)

  await waitFor("CLIENT")
  terminal.stdin.write("k")
  await waitFor("Killed")
  terminal.stdin.write("?")
  await waitFor("Press k")
  terminal.stdin.write("\x03")
  await ended

  t.is(/clients stay/i.exec(shown)?.[0], undefined)
  t.is(/not tested/.exec(shown)?.[0], undefined)
})
