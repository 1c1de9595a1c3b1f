import { type ActorTreeNode, type TopicUse, listTopics } from "../../../supervision/introspection.ts"
import { UserError } from "../../../common/user-error.ts"
import { fetchActorTree, killActor } from "../../admin/connect/debug-client.ts"
import type { ActorsResponse } from "../../admin/connect/replies/daemon.ts"
import { formatTable } from "../../admin/table.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { printError, print } from "../../../common/output.ts"
import { type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import { chaosAccount } from "../../../kubernetes/client/connection/debug-token.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStructured, waitForReader } from "../output.ts"

export interface ActorsOptions extends DaemonOptions {
  readonly output: OutputFormat
}

interface DaemonActors extends ActorsResponse {
  readonly topics: readonly TopicUse[]
}

/**
 * Runs `troupe actors` and returns the exit code.
 * @throws {UserError} if no daemon is found.
 */
export const runActorsCommand = (options: ActorsOptions): Promise<number> =>
  withDaemons(options, async ({ daemons, missing }) => {
    const answers: Record<string, DaemonActors> = {}
    const silent = [...missing]
    for (const { name, at } of daemons) {
      try {
        const answer = await fetchActorTree(at)
        const actors = { ...answer, topics: listTopics(answer.tree) }
        if (isStructuredOutput(options.output)) answers[name] = actors
        else await printActors(name, actors)
      } catch (thrown) {
        if (!(thrown instanceof UserError)) throw thrown
        silent.push(thrown.message)
      }
    }

    if (isStructuredOutput(options.output)) printStructured(options.output, answers)
    for (const error of silent) printError(`troupe: ${error}`)
    return silent.length > 0 ? exitCode.unknown : exitCode.ok
  })

/**
 * Crashes an actor and returns the command's exit code. `target` is the actor's path, optionally after a daemon name and a colon.
 * @throws {UserError} if the actor is ambiguous or does not exist.
 */
export const runKillCommand = (target: string, options: DaemonOptions): Promise<number> =>
  withDaemons({ ...options, account: chaosAccount }, async ({ daemons }) => {
    const [process, path] = target.startsWith("/") ? ["", target] : target.split(":", 2)
    const chosen = daemons.length === 1 ? daemons[0] : daemons.find(({ name }) => name === process)
    if (!chosen || path === undefined) {
      const names = daemons.map(({ name }) => name).join(", ")
      throw new UserError(
        `Specify the daemon and the path of the actor to crash, as DAEMON:PATH. Available daemons: ${names}`,
      )
    }
    await killActor(chosen.at, path)
    print(`killed ${target}`)
    return exitCode.ok
  })

/** Each daemon has an actor for each Service, so its tree is printed before the next one is read. */
async function printActors(name: string, { tree, counters, topics }: DaemonActors): Promise<void> {
  const { actors, messages, restarts, deadLetters } = counters
  if (name !== "") print(`${name}:`)
  print(renderActorTree(tree))
  print(`${actors} actors, ${restarts} restarts, ${messages} messages, ${deadLetters} undeliverable messages\n`)
  if (topics.length > 0) print(`${renderTopics(topics)}\n`)
  await waitForReader()
}

const renderTopics = (topics: readonly TopicUse[]): string =>
  formatTable([
    ["TOPIC", "PUBLISHER", "SUBSCRIBERS"],
    ...topics.map(({ name, publisher = "-", subscribers }) => [name, publisher, subscribers.join(", ") || "-"]),
  ])

/** Formats an actor tree with its restarts, queued messages and last errors. */
function renderActorTree(node: ActorTreeNode, parent = "", depth = 0): string {
  const name = node.path.slice(parent.length).replace(/^\/(?=.)/, "")
  const notes = [
    node.status === "running" ? "" : node.status,
    node.mailbox.length > 0 ? `${node.mailbox.length} waiting` : "",
    node.mailbox.refused > 0 ? `${node.mailbox.refused} refused` : "",
    node.restarts > 0 ? `${node.restarts} restart${node.restarts > 1 ? "s" : ""}` : "",
    node.lastError === undefined ? "" : `last error: ${node.lastError}`,
  ].filter((note) => note !== "")
  const label = `${"  ".repeat(depth)}${name}`.padEnd(36)
  const line = `${label} ${node.kind.padEnd(18)} ${node.thread.padEnd(10)} ${notes.join(", ")}`.trimEnd()
  return [line, ...node.children.map((child) => renderActorTree(child, node.path, depth + 1))].join("\n")
}
