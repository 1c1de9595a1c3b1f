import type { Result } from "../../common/result.ts"
import type { IPAddressPoolSpec, ParsedResource } from "../objects.ts"
import type { SourceObject, SourceStatus } from "./source.ts"

/** An IPAddressPool with all its annotations. */
export interface StoredPool extends ParsedResource<IPAddressPoolSpec> {
  /** Absent for a pool that does not exist yet. */
  readonly resourceVersion?: string | undefined
}

interface SourceObjects {
  readonly sources: readonly SourceObject[]
  readonly pools: readonly StoredPool[]
  /** The UID of the namespace `kube-system`. */
  readonly clusterId: string
  /** The namespace of the sources. Two installations in one cluster may have sources of one name. */
  readonly namespace: string
}

/** The controller's access to AddressSources and their pools. Errors are the API server's messages. No method rejects. */
export interface SourceStore {
  /** Calls `onChange` with the number of sources, at the start and whenever one changes. */
  watch(onChange: (count: number) => void): { stop(): Promise<void> }
  /** Asks the API server, not a cache. A decision from old objects could release a lease that is in use. */
  read(): Promise<Result<SourceObjects, string>>
  /** Creates or updates a pool. Fails with the error `conflict` if it has changed since `resourceVersion`. */
  writePool(pool: StoredPool): Promise<Result<unknown, string>>
  writeStatus(name: string, status: SourceStatus): Promise<Result<unknown, string>>
}
