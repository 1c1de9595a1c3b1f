import { UserError } from "../../common/user-error.ts"
import { runProgram } from "../../lab/run.ts"
import { withParentDeathSignal } from "./process.ts"
import { getProgramPath } from "./programs/build.ts"

interface CommandOptions {
  readonly input?: string
  readonly timeoutMs?: number
}

/**
 * Runs kubectl and Helm as cluster administrator. Each method returns the standard output.
 * @throws {UserError} with the error output if the program fails.
 */
export interface AdminClient {
  kubectl(args: readonly string[], options?: CommandOptions): Promise<string>
  helm(args: readonly string[], options?: CommandOptions): Promise<string>
  /** Runs `kubectl apply` with these objects. */
  apply(objects: readonly object[]): Promise<void>
}

/** Lists the namespace's Pods and their last log lines, to show why `helm --wait` failed. */
async function describePods(kubeconfig: string, namespace: string): Promise<string> {
  const kubectl = async (...args: readonly string[]) =>
    (
      await runProgram("kubectl", [`--kubeconfig=${kubeconfig}`, "--namespace", namespace, ...args], {
        timeoutMs: 20_000,
      })
    ).out
  const last = [
    "--all-containers",
    "--prefix",
    "--tail=5",
    "--max-log-requests=50",
    "--selector=app.kubernetes.io/name",
  ]
  return `${await kubectl("get", "pods", "--output=wide")}\n${await kubectl("logs", ...last)}`
}

/** Creates a `AdminClient` for the kubeconfig at this path. */
export function createAdminClient(kubeconfig: string): AdminClient {
  const run = async (command: string, args: readonly string[], options: CommandOptions = {}): Promise<string> => {
    // An interrupted `npm run cluster` exits without waiting for its commands.
    const program = withParentDeathSignal(command, [`--kubeconfig=${kubeconfig}`, ...args])
    const result = await runProgram(program.command, program.args, { timeoutMs: 60_000, ...options })
    if (result.code !== 0) throw new UserError(`${command.split("/").at(-1)} ${args.join(" ")}: ${result.error.trim()}`)
    return result.out
  }
  const kubectl: AdminClient["kubectl"] = (args, options) => run("kubectl", args, options)
  return {
    kubectl,
    async helm(args, options) {
      try {
        return await run(process.env["TROUPE_TEST_HELM"] ?? (await getProgramPath("helm")), args, options)
      } catch (error) {
        const namespace = args[args.indexOf("--namespace") + 1]
        if (!(error instanceof UserError) || !args.includes("--wait") || namespace === undefined) throw error
        throw new UserError(`${error.message}\n${await describePods(kubeconfig, namespace)}`)
      }
    },
    async apply(objects) {
      await kubectl(["apply", "--filename=-"], {
        input: JSON.stringify({ apiVersion: "v1", kind: "List", items: objects }),
      })
    },
  }
}

/** Waits for a command. Returns true if it succeeds, and false if it rejects with a UserError. Other errors are rethrown. */
export async function succeeds(command: Promise<unknown>): Promise<boolean> {
  try {
    await command
    return true
  } catch (error) {
    if (error instanceof UserError) return false
    throw error
  }
}
