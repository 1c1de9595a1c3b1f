import { err, ok, type Result } from "../../../common/result.ts"
import { type ApiClient, createApiClient } from "./api-client.ts"
import type { ClusterLogin } from "./login.ts"
import { loadPlainLogin } from "./plain-kubeconfig.ts"
import { loadServiceAccountLogin } from "./service-account.ts"
import { systemTime, type Time, waitWithTimeout } from "./time.ts"
import { getHomeKubeconfigPath, findDefaultKubeconfig, describeKubeconfig } from "./default-config.ts"
import { findProxyInEnvironment } from "./proxy.ts"

export interface LoadOptions {
  /** Path of a kubeconfig. Default: `$KUBECONFIG`, then the Pod's ServiceAccount, then `~/.kube/config`. */
  readonly kubeconfig?: string
  /** The kubeconfig context to use. It defaults to the current context. */
  readonly context?: string
  readonly time?: Time
  /** Path prefix of the ServiceAccount files, for tests. */
  readonly root?: string
}

// The timeout for loading credentials. It is long, because a plugin may wait for a login in a browser.
const credentialTimeoutMs = 120_000

/** Finds the API server and loads credentials, without connecting. An error names the file, context or plugin at fault. */
export async function loadApiClient(options: LoadOptions = {}): Promise<Result<ApiClient, string>> {
  const time = options.time ?? systemTime
  const found = await findLogin(options)
  if (!found.ok) return found
  const { login, from } = found.value
  try {
    // Load the credentials now, so that a broken plugin or a missing file causes one clear error and not one per watch.
    const credentials = await waitWithTimeout(time, credentialTimeoutMs, login.loadCredentials())
    if (credentials === undefined)
      return err(`${from}: loading the credentials timed out after ${credentialTimeoutMs / 1000} s`)
  } catch (thrown) {
    return err(`${from}: ${login.describeFailure(thrown)}`)
  }
  return ok(createApiClient(login, time))
}

interface FoundLogin {
  readonly login: ClusterLogin
  /** The start of an error message about the credentials. It names their source, such as a kubeconfig path. */
  readonly from: string
}

async function findLogin({ kubeconfig, context, root = "" }: LoadOptions): Promise<Result<FoundLogin, string>> {
  if (kubeconfig !== undefined) return loadFromKubeconfig([kubeconfig], context)
  const defaultFiles = findDefaultKubeconfig(root)
  if (defaultFiles === "in-cluster") {
    const from = "cannot use the Pod's service account"
    if (context !== undefined) return err(`context "${context}" cannot be selected without a kubeconfig`)
    return ok({ login: loadServiceAccountLogin(process.env, root), from })
  }
  if (defaultFiles !== undefined) return loadFromKubeconfig(defaultFiles, context)
  return err(
    `No kubeconfig found. None was given, KUBECONFIG is not set, ${getHomeKubeconfigPath()} does not exist, and this process is not in a Pod.`,
  )
}

/** Loads kubeconfig files. If possible, it avoids the Kubernetes client library, which takes about 20 MiB and is slow to load. */
async function loadFromKubeconfig(
  files: readonly string[],
  context: string | undefined,
): Promise<Result<FoundLogin, string>> {
  const [file, ...others] = files
  const plain = file === undefined || others.length > 0 ? undefined : loadPlainLogin(file, context)
  if (plain !== undefined && findProxyInEnvironment(plain.server) === undefined)
    return ok({ login: plain, from: describeKubeconfig(files) })
  const { loadKubeconfigLogin } = await import("./kubeconfig.ts")
  const login = loadKubeconfigLogin(files, context)
  return login.ok ? ok({ login: login.value, from: describeKubeconfig(files) }) : login
}
