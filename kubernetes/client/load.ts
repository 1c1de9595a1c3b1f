import { err, ok, type Result } from "../../common/result.ts"
import { type Cluster, connectCluster } from "./cluster.ts"
import { nameOf } from "./kubeconfig-name.ts"
import type { Login } from "./login.ts"
import { plainLogin } from "./plain-kubeconfig.ts"
import { serviceAccount } from "./service-account.ts"
import { realTime, type Time } from "./time.ts"
import { homeConfig, usualConfig } from "./usual-config.ts"
import { proxyFromEnvironment } from "./proxy.ts"

export interface LoadOptions {
  /** Path of a kubeconfig. Absent: `$KUBECONFIG`, then the Pod's service account, then `~/.kube/config`. */
  readonly kubeconfig?: string
  /** Absent: the kubeconfig's current context. */
  readonly context?: string
  readonly time?: Time
  /** Where the service account's files are looked for; empty is the real place. */
  readonly root?: string
}

// A credential plugin may wait for a person at a browser, but not for ever.
const credentialTimeoutMs = 120_000

/**
 * Finds out which API server to talk to and gets the credentials for it, without talking to it yet. Every failure is a
 * sentence that names the file, context or plugin.
 */
export async function loadCluster(options: LoadOptions = {}): Promise<Result<Cluster, string>> {
  const time = options.time ?? realTime
  const found = await findLogin(options)
  if (!found.ok) return found
  const { login, from } = found.value
  try {
    // Fetches tokens and certificates once, so that a broken plugin or a missing file is told here and not by every watch.
    const failed = await within(time, credentialTimeoutMs, login.credentials())
    if (failed) return err(`${from}: no credentials after ${credentialTimeoutMs / 1000} s`)
  } catch (thrown) {
    return err(`${from}: ${login.failure(thrown)}`)
  }
  return ok(connectCluster(login, time))
}

interface Found {
  readonly login: Login
  /** For error messages. */
  readonly from: string
}

async function findLogin({ kubeconfig, context, root = "" }: LoadOptions): Promise<Result<Found, string>> {
  if (kubeconfig !== undefined) return byKubeconfig([kubeconfig], context)
  const usual = usualConfig(root)
  if (usual === "pod") {
    const from = "the Pod's service account"
    if (context !== undefined) return err(`${from} has no context "${context}"; contexts are those of a kubeconfig`)
    return ok({ login: serviceAccount(process.env, root), from })
  }
  if (usual !== undefined) return byKubeconfig(usual, context)
  return err(
    `no cluster to talk to: no kubeconfig given, KUBECONFIG is not set, this is no Pod, and there is no ${homeConfig()}`,
  )
}

/** The library for kubeconfigs takes 70 MB of memory and most of the time to start: who can, does without. */
async function byKubeconfig(files: readonly string[], context: string | undefined): Promise<Result<Found, string>> {
  const [file, ...others] = files
  const plain = file === undefined || others.length > 0 ? undefined : plainLogin(file, context)
  if (plain !== undefined && proxyFromEnvironment(plain.server) === undefined)
    return ok({ login: plain, from: nameOf(files) })
  const { kubeconfigLogin } = await import("./kubeconfig.ts")
  const login = kubeconfigLogin(files, context)
  return login.ok ? ok({ login: login.value, from: nameOf(files) }) : login
}

/** True when the time is up first. */
async function within(time: Time, limitMs: number, work: Promise<unknown>): Promise<boolean> {
  let cancel = () => {}
  const late = new Promise<boolean>((resolve) => {
    cancel = time.after(limitMs, () => resolve(true))
  })
  try {
    return await Promise.race([work.then(() => false), late])
  } finally {
    cancel()
  }
}
