import { getLabRoot, labRootVariable } from "../command/admin/connect/local-labs.ts"
import { UserError } from "../common/user-error.ts"
import { listMissingCapabilities } from "./lock.ts"
import { isInstalled, runProgram } from "./run.ts"

/**
 * Whether this process can create network namespaces: directly, inside a user namespace, or not at all. In the last case,
 * `advice` tells the user what to change.
 */
export type NamespaceAccess =
  { readonly kind: "direct" | "user-namespace" } | { readonly kind: "unavailable"; readonly advice: string }

const userNamespaceVariable = "TROUPE_LAB_USER_NAMESPACE"
const userNamespaceFlags = ["--map-root-user", "--mount"]

/** A shell command that provides a writable /run/netns, which `ip netns` needs. */
const mountNetnsDirectory =
  "if mkdir -p /run/netns 2>/dev/null; then mount -n -t tmpfs lab /run/netns; else mount -n -t tmpfs lab /run; fi"

/** A shell script that tests the kernel features that the lab needs. It leaves no namespace or link behind. */
const trial = `${mountNetnsDirectory}
unshare --net ip netns add trial
ip netns exec trial sh -ec 'ip link add type bridge; ip link add type veth; echo 1 > /proc/sys/net/ipv6/conf/all/forwarding'`

/** Returns true if `restartInUserNamespace` has started this process in a Linux user namespace. */
export const isInUserNamespace = (): boolean => process.env[userNamespaceVariable] !== undefined

/**
 * Detects whether this process can create network namespaces, by trying it. Reading settings is not enough, because containers
 * and security modules can also forbid it.
 */
export async function detectNamespaceAccess(): Promise<NamespaceAccess> {
  if (isInUserNamespace()) return { kind: "direct" }
  if (process.platform !== "linux") return { kind: "unavailable", advice: "run this command on Linux" }
  const missing: string[] = []
  for (const [program, name] of Object.entries({ ip: "iproute2", curl: "curl", unshare: "util-linux", mount: "mount" }))
    if (!(await isInstalled(program))) missing.push(name)
  if (missing.length > 0) return { kind: "unavailable", advice: `install ${missing.join(", ")}` }
  const succeeds = async (flags: readonly string[]) =>
    (await runProgram("unshare", [...flags, "sh", "-ec", trial])).code === 0
  if (listMissingCapabilities().length === 0 && (await succeeds(["--mount"]))) return { kind: "direct" }
  if (await succeeds(userNamespaceFlags)) return { kind: "user-namespace" }
  const advice =
    process.getuid?.() === 0
      ? "run this command on the host or in a privileged container"
      : "run this command with sudo, or enable unprivileged user namespaces"
  return { kind: "unavailable", advice }
}

/**
 * Runs this process's command again in a new Linux user and mount namespace.
 * @throws {UserError} if this process cannot be replaced.
 */
export function restartInUserNamespace(): never {
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  // Stay in the machine's network namespace, so that a browser can reach the dashboard and kubectl the API server.
  const unshare = ["unshare", ...userNamespaceFlags, "sh", "-ec", `${mountNetnsDirectory}; exec "$@"`, "-", ...command]
  const env = {
    ...process.env,
    [userNamespaceVariable]: "true",
    [labRootVariable]: getLabRoot(),
  }
  process.execve?.("/usr/bin/env", ["env", ...unshare], env)
  throw new UserError(
    "Cannot enter the Linux user namespace that the test lab needs to create a network without root. To simulate the network instead, use --network simulated.",
  )
}
