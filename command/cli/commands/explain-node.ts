import type { DeadNodesStatus } from "../../../actors/dead-nodes/messages.ts"
import { UserError } from "../../../common/user-error.ts"
import { fetchDeadNodes } from "../../admin/connect/debug-client.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { print } from "../../../common/output.ts"
import { type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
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
  const status = await withDaemons(options, async ({ daemons }) => {
    const controllers = daemons.filter(({ component }) => component === "controller")
    if (controllers.length === 0) throw new UserError("No controller is running.")
    for (const { at } of controllers) {
      const answer = await fetchDeadNodes(at, name)
      if (answer !== null) return answer
    }
    throw new UserError(`Cannot tell whether node ${name} is considered dead, because no controller replied in time.`)
  })
  const node = status.nodes.find((verdict) => verdict.node === name)
  if (node === undefined) throw new UserError(`Node ${name} not found.`)
  if (isStructuredOutput(options.output)) printStructured(options.output, node)
  else print(describeNode(node, status.fences))
  return node.dead ? exitCode.failed : exitCode.ok
}

function describeNode({ node, dead, reasons }: DeadNodesStatus["nodes"][number], isFencing: boolean): string {
  const reason = reasons.join("; ")
  if (!dead) return `The controller does not consider node ${node} dead: ${reason}`
  const consequence = isFencing
    ? "The node's Pods get no Service traffic until the node responds again."
    : "The dead node's Pods get Service traffic until Kubernetes marks the node NotReady, after about 40 s. --dead-node-endpoints=fence removes their endpoints at once."
  return `${node} counts as dead${reason === "" ? "" : `: ${reason}`}\n${consequence}`
}
