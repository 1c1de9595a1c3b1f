import type { ServiceKey } from "../../config/objects.ts"

/** The properties that determine whether Services can share an address. */
export interface SharingConstraints {
  readonly key: ServiceKey
  /** The Service's ports, such as `TCP/80`. */
  readonly ports: readonly string[]
  /** The value of the annotation `allow-shared-ip`. Services share an address only under the same non-empty key. */
  readonly sharing: string
  /** The Pod selector if `externalTrafficPolicy` is Local, or else empty. It must be the same for all Services of an address. */
  readonly backend: string
}
