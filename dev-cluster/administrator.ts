import { UserError } from "../common/user-error.ts"
import { run } from "../lab/run.ts"
import { program } from "./programs/build.ts"

interface Given {
  readonly input?: string
  readonly timeoutMs?: number
}

/** What people do with a cluster. Each gives what the program prints; a failure is a `UserError` with the program's words. */
export interface Administrator {
  kubectl(args: readonly string[], given?: Given): Promise<string>
  helm(args: readonly string[], given?: Given): Promise<string>
  /** `kubectl apply` of these objects. */
  apply(objects: readonly object[]): Promise<void>
}

/** Helm says that something is not ready, but not why. The Pods' own last words do. */
async function pods(kubeconfig: string, namespace: string): Promise<string> {
  const ask = async (...args: readonly string[]) =>
    (await run("kubectl", [`--kubeconfig=${kubeconfig}`, "--namespace", namespace, ...args], { timeoutMs: 20_000 })).out
  const last = [
    "--all-containers",
    "--prefix",
    "--tail=5",
    "--max-log-requests=50",
    "--selector=app.kubernetes.io/name",
  ]
  return `${await ask("get", "pods", "--output=wide")}\n${await ask("logs", ...last)}`
}

export function administrator(kubeconfig: string): Administrator {
  const output = async (command: string, args: readonly string[], given: Given = {}): Promise<string> => {
    const ran = await run(command, [`--kubeconfig=${kubeconfig}`, ...args], { timeoutMs: 60_000, ...given })
    if (ran.code !== 0) throw new UserError(`${command.split("/").at(-1)} ${args.join(" ")}: ${ran.error.trim()}`)
    return ran.out
  }
  const kubectl: Administrator["kubectl"] = (args, given) => output("kubectl", args, given)
  return {
    kubectl,
    async helm(args, given) {
      try {
        return await output(await program("helm"), args, given)
      } catch (error) {
        const namespace = args[args.indexOf("--namespace") + 1]
        if (!(error instanceof UserError) || !args.includes("--wait") || namespace === undefined) throw error
        throw new UserError(`${error.message}\n${await pods(kubeconfig, namespace)}`)
      }
    },
    async apply(objects) {
      await kubectl(["apply", "--filename=-"], {
        input: JSON.stringify({ apiVersion: "v1", kind: "List", items: objects }),
      })
    },
  }
}

/** For waiting: a command that fails is asked again. */
export async function succeeds(command: Promise<unknown>): Promise<boolean> {
  try {
    await command
    return true
  } catch (error) {
    if (error instanceof UserError) return false
    throw error
  }
}
