import { execFileSync } from "node:child_process"
import { namespaceSysctls } from "../../lab/sysctls.ts"

/** Creates a network namespace that is the same on every machine. */
export function addNamespace(name: string): void {
  const settings = Object.entries(namespaceSysctls).map(([key, value]) => `${key}=${value}`)
  execFileSync("ip", ["netns", "add", name], { stdio: "pipe" })
  execFileSync("ip", ["netns", "exec", name, "sysctl", "-qw", ...settings], { stdio: "pipe" })
}
