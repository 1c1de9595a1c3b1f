import type { BGPAdvertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The address that the speakers give the API server. It is in no object, because other programs would act on a Service. */
export interface ApiAddress {
  readonly ip: Ip
  /** The TCP ports that lead to the announcing node. The first is the API server's. */
  readonly ports: readonly [number, ...number[]]
  /** The name of the BGPAdvertisement that announces it. Absent for layer 2. */
  readonly advertisement?: string
}

/** Stands where a Service has `namespace/name`. It has no slash, so no Service can take it. */
export const apiKey = "api-server"

export const defaultApiPort = 6443

/** What only the API server's address needs of the cluster. */
export interface ApiInputs {
  readonly ip: Ip
  /** Undefined for layer 2. */
  readonly routes: readonly BGPAdvertisement[] | undefined
  /** The nodes that offer their own server for it, dead or alive (`offer.ts`). */
  readonly servers: ReadonlySet<string>
  /** The nodes that call themselves drained only because they have no configuration. */
  readonly unconfigured: ReadonlySet<string>
  /** Set while only drained nodes could announce it. A drain is undone through this address. */
  readonly ignoresDrains?: true
}
