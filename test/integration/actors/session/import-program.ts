// Runs a speaker in its own network namespace. It reads desired peers or "shutdown" as JSON lines, and prints one
// report per line.
import { createInterface } from "node:readline"
import { kernelRouteProtocolId } from "../../../../actors/session/kernel-plan.ts"
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import { createKernelRoutingApi } from "../../../../io/routing.ts"
import { network } from "../../../support/session/network.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

const speaker = startSpeaker({ parts: { network, routing: createKernelRoutingApi(kernelRouteProtocolId) } })
const print = (line: unknown): void => void process.stdout.write(`${JSON.stringify(line)}\n`)
let version = 0
let logged = 0
setInterval(() => {
  // The log comes first, so that whoever has read a report has also read the lines that were logged before it.
  for (; logged < speaker.lines.length; logged++) print({ log: speaker.lines[logged] })
  for (; version < speaker.reports.length; version++) print({ report: speaker.reports[version] })
}, 20)

createInterface({ input: process.stdin }).on("line", (line) => {
  const command = JSON.parse(line) as { want: DesiredBgpPeer[] } | { kill: string } | "shutdown"
  if (command === "shutdown") {
    void speaker
      .shutDown()
      .then(() => speaker.system.stop())
      .then(() => process.exit(0))
  } else if ("kill" in command) {
    void until(() => speaker.system.kill(command.kill), "killed")
  } else speaker.want(...command.want)
})
