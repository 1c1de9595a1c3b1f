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
