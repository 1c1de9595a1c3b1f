import type { Duplex } from "node:stream"
import type { Result } from "../../common/result.ts"
import type { ApiFailure } from "./failure.ts"
import type { Credentials } from "./http.ts"
import type { Time } from "./time.ts"

/** Which API server to talk to, and how to be let in: by a kubeconfig, or as the Pod that this is. */
export interface Login {
  readonly server: string
  readonly context: string
  /** The context's, when it names one. In a Pod: the Pod's. */
  readonly namespace: string | undefined
  /** Asked for each request, because tokens and certificates are replaced while we run. May throw. */
  credentials(): Promise<Credentials>
  /** What `credentials` threw, as a sentence without secrets. */
  failure(thrown: unknown): string
  forward(time: Time, at: PodPort): Promise<Result<Duplex, ApiFailure>>
}

export interface PodPort {
  readonly namespace: string
  readonly pod: string
  readonly port: number
}
