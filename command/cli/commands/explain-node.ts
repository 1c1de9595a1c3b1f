import type { DeadNodesStatus } from "../../../actors/dead-nodes/messages.ts"
import { ForbiddenError, UserError } from "../../../common/user-error.ts"
import { fetchDeadNodes } from "../../admin/connect/debug-client.ts"
import { describeAvoiders, listAvoiders } from "../../admin/status/nat.ts"
import { maxFullStatuses, readSpeakerStatuses } from "../../admin/status/read.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { print } from "../../../common/output.ts"
import { type Daemon, type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStructured } from "../output.ts"

export interface ExplainNodeOptions extends DaemonOptions {
  readonly output: OutputFormat
}

/**
 * Runs `troupe explain node` and returns the exit code.
 * @throws {UserError} if no controller responds, or the node does not exist.
 */
export async function runExplainNodeCommand(name: string, options: ExplainNodeOptions): Promise<number> {
  const [status, avoidedBy] = await withDaemons(options, ({ daemons }) =>
    Promise.all([askControllers(daemons, name), askSpeakers(daemons, name)]),
  )
  const avoidance = avoidedBy.length > 0 ? [`${describeAvoiders(avoidedBy, name)}.`] : []
  if (typeof status === "string") throw new UserError([status, ...avoidance].join("\n"))
  const node = status.nodes.find((verdict) => verdict.node === name)
  if (node === undefined) throw new UserError(`Node ${name} not found.`)
  if (isStructuredOutput(options.output))
    printStructured(options.output, { ...node, ...(avoidedBy.length > 0 && { avoidedBy }) })
  else print([describeNode(node, status.fences), ...avoidance].join("\n"))
  return node.dead ? exitCode.failed : exitCode.ok
}

/** Returns the first answer, or why there is none. A controller may have run on the node in question. */
async function askControllers(daemons: readonly Daemon[], name: string): Promise<DeadNodesStatus | string> {
  const controllers = daemons.filter(({ component }) => component === "controller")
  if (controllers.length === 0) return "No controller is running."
  let failure = `Cannot tell whether node ${name} is considered dead, because no controller replied in time.`
  for (const { at } of controllers)
    try {
      const answer = await fetchDeadNodes(at, name)
      if (answer !== null) return answer
    } catch (thrown) {
      if (!(thrown instanceof UserError) || thrown instanceof ForbiddenError) throw thrown
      failure = thrown.message
    }
  return failure
}

/** Returns those of a few other speakers that avoid the node's Pods. */
async function askSpeakers(daemons: readonly Daemon[], name: string): Promise<readonly string[]> {
  const speakers = daemons.filter((daemon) => daemon.component === "speaker" && daemon.name !== name)
  const { answers } = await readSpeakerStatuses(speakers.slice(0, maxFullStatuses), () => ({ services: "none" }))
  return listAvoiders(
    answers.map(({ status }) => status),
    name,
  )
}

function describeNode({ node, dead, reasons }: DeadNodesStatus["nodes"][number], isFencing: boolean): string {
  const reason = reasons.join("; ")
  if (!dead) return `The controller does not consider node ${node} dead: ${reason}`
  const consequence = isFencing
    ? "The node's Pods get no Service traffic until the node responds again."
    : "The dead node's Pods stay in their Services until Kubernetes marks the node NotReady, after about 40 s. --dead-node-endpoints=fence removes their endpoints at once."
  return `${node} counts as dead${reason === "" ? "" : `: ${reason}`}\n${consequence}`
}
