import { apiGroup } from "../../common/api-group.ts"
import { maxAdditional } from "../../config/additional-ips.ts"
import type { ParsedService } from "../../config/objects.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"

/*
 * A backup tool drops a Service's status, and skips the controller's records if the new cluster has its own. It does restore
 * annotations, so the controller notes the addresses there: `default/web 192.0.2.1,2001:db8::1`. The name tells the Service from a
 * copy. A pending Service has `none:UID` in place of addresses, by which it is recognized when it is created again.
 */
export const noteAnnotation = `${apiGroup}/last-addresses`

export const formatNote = ({ key, uid }: ParsedService, addresses: readonly string[]): string =>
  `${key} ${addresses.length > 0 ? addresses.join(",") : `none:${uid}`}`

/** Returns the addresses that a Service had before it was restored, which may be none. Undefined if it shows no sign of that. */
export function readNote({ key, uid, annotations, ingress }: ParsedService): readonly Ip[] | undefined {
  const [owner, list = ""] = annotations[noteAnnotation]?.split(" ", 2) ?? []
  if (owner !== key || ingress.length > 0 || list === `none:${uid}`) return undefined
  return list.split(",", 2 + maxAdditional).flatMap((text) => parseIp(text) ?? [])
}
