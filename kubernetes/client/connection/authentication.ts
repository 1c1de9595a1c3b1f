import type { KubeConfig } from "@kubernetes/client-node"
import { getObjectAt } from "../../../common/json.ts"

/** Formats an error from loading a kubeconfig's credentials, without revealing them. */
export function describeAuthFailure(config: KubeConfig, thrown: unknown): string {
  const user = config.getCurrentUser()
  const { command } = getObjectAt(user?.exec)
  const error: Partial<NodeJS.ErrnoException> = thrown instanceof Error ? thrown : {}
  const { code = "", message = "unknown error", path } = error
  if (typeof command === "string") {
    const plugin = `"${command}" of user "${user?.name}"`
    if (code === "ENOENT") return `the credential plugin ${plugin} is not installed`
    if (code === "EACCES") return `the credential plugin ${plugin} is not executable`
    // Omit the JSON parser's error message, because it would quote the credential plugin's output, including the token.
    if (thrown instanceof SyntaxError || thrown instanceof TypeError)
      return `the credential plugin ${plugin} printed no ExecCredential`
    return `the credential plugin ${plugin} failed: ${getFirstLine(message) || "no error output"}`
  }
  if (path !== undefined) return `${path} is referenced in the kubeconfig but cannot be read (${code})`
  if (/HTTP protocol is not allowed/.test(message))
    return "the API server URL in the kubeconfig uses plain HTTP, which is not allowed"
  return `cannot load the credentials of user "${user?.name ?? ""}": ${getFirstLine(message)}`
}

const getFirstLine = (text: string): string => (text.trim().split("\n")[0] ?? "").slice(0, 200)
