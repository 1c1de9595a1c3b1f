import type { Credentials } from "./http.ts"

/** An API server and its credentials, from a kubeconfig or the Pod's ServiceAccount. */
export interface ClusterLogin {
  readonly server: string
  readonly context: string
  /** The namespace of the kubeconfig context, or of this Pod. */
  readonly namespace: string | undefined
  /** Called for each request, because tokens and certificates rotate. Rejects if they cannot be loaded. */
  loadCredentials(): Promise<Credentials>
  /** Makes `loadCredentials` log in again after the status 401. Absent if it cannot. */
  expireCredentials?(): void
  /** Formats an error of `loadCredentials` without secrets. */
  describeFailure(thrown: unknown): string
}

export interface PodPort {
  readonly namespace: string
  readonly pod: string
  readonly port: number
}
