import { err, ok, type Result } from "../../../common/result.ts"
import { type ApiClient, createApiClient } from "./api-client.ts"
import { getHomeKubeconfigPath, findDefaultKubeconfig, describeKubeconfig, isInPod } from "./default-config.ts"
import { type Kubeconfig, readKubeconfig } from "./kubeconfig/files.ts"
import { loadKubeconfigLogin } from "./kubeconfig/login.ts"
import type { ClusterLogin } from "./login.ts"
import { loadServiceAccountLogin } from "./service-account.ts"
import { systemTime, type Time } from "./time.ts"

export interface LoadOptions {
  /** Path of a kubeconfig. Default: `$KUBECONFIG`, then the Pod's ServiceAccount, then `~/.kube/config`. */
  readonly kubeconfig?: string
  /** The kubeconfig context to use. It defaults to the current context. */
  readonly context?: string
  /** If true, the client behaves like kubectl and not like a daemon. For one, `~/.kube/config` outranks the ServiceAccount. */
  readonly isCommand?: boolean
  readonly time?: Time
  /** Path prefix of the ServiceAccount files, for tests. */
  readonly root?: string
  /** Changes the login that was found. */
  readonly adapt?: (login: ClusterLogin) => ClusterLogin
}

/** How often kubectl obeys `Retry-After` for one request. The daemons back off in their watches and writers instead. */
const commandRetries = 10

/** Finds the API server and loads credentials, without connecting. An error names the file, context or plugin at fault. */
export async function loadApiClient(options: LoadOptions = {}): Promise<Result<ApiClient, string>> {
  const found = findLogin(options)
  if (!found.ok) return found
  const { login, from } = found.value
  try {
    // Load the credentials now, so that a broken plugin or a missing file causes one clear error and not one per watch.
    await login.loadCredentials()
  } catch (thrown) {
    return err(`${from}: ${login.describeFailure(thrown)}`)
  }
  return ok(
    createApiClient(
      options.adapt?.(login) ?? login,
      options.time ?? systemTime,
      options.isCommand ? commandRetries : 0,
    ),
  )
}

interface FoundLogin {
  readonly login: ClusterLogin
  /** The start of an error message about the credentials. It names their source, such as a kubeconfig path. */
  readonly from: string
}

function findLogin(options: LoadOptions): Result<FoundLogin, string> {
  const { context, isCommand = false, root = "" } = options
  const files = findFiles(options)
  if (files === "in-cluster") return findPodLogin(options)
  if (files === undefined)
    return err(
      `No kubeconfig found. None was given, KUBECONFIG is not set, ${getHomeKubeconfigPath()} does not exist, and this process is not in a Pod.${isCommand ? " On a server of k3s, set KUBECONFIG to /etc/rancher/k3s/k3s.yaml." : ""}`,
    )
  const config = isCommand ? readOnce(files) : readKubeconfig(files)
  if (!config.ok) return config
  // In a Pod, kubectl takes from the ServiceAccount what the kubeconfig leaves open.
  const pod = isCommand && isInPod(root) ? findPodLogin({ isCommand, root }) : undefined
  if (pod !== undefined && (context ?? config.value.currentContext) === "") return pod
  const login = loadKubeconfigLogin(config.value, context, isCommand)
  if (!login.ok) return login
  const namespace = login.value.namespace ?? (pod?.ok ? pod.value.login.namespace : undefined)
  return ok({ login: { ...login.value, namespace }, from: describeKubeconfig(files) })
}

let lastRead: Kubeconfig | undefined

/** A command opens several clients. It must stay with its cluster after `kubectl config use-context`, and a pipe can be read only once. */
function readOnce(files: readonly string[]): Result<Kubeconfig, string> {
  if (lastRead?.files.join() === files.join()) return ok(lastRead)
  const config = readKubeconfig(files)
  if (config.ok) lastRead = config.value
  return config
}

function findFiles({ kubeconfig, isCommand, root }: LoadOptions): ReturnType<typeof findDefaultKubeconfig> {
  if (kubeconfig !== undefined) return [kubeconfig]
  if (isCommand) return findDefaultKubeconfig(root)
  const named = process.env["KUBECONFIG"]
  if (!named) return isInPod(root) ? "in-cluster" : findDefaultKubeconfig(root)
  const found = findDefaultKubeconfig(root)
  // A daemon that was given a kubeconfig must not act on the cluster that hosts it.
  return found === "in-cluster" ? [named] : found
}

function findPodLogin({ context, isCommand, root = "" }: LoadOptions): Result<FoundLogin, string> {
  if (context !== undefined) return err(`context "${context}" cannot be selected without a kubeconfig`)
  const from = "cannot use the Pod's service account"
  const login = loadServiceAccountLogin(process.env, root)
  const namespace = (isCommand && process.env["POD_NAMESPACE"]) || login.namespace
  return ok({ login: { ...login, namespace }, from })
}
