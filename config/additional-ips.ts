import { apiGroup } from "../common/api-group.ts"
import { truncateText } from "../common/plain-text.ts"
import { type Ip, parseIp } from "../protocols/ip.ts"
import type { ParsedService } from "./objects.ts"

/*
 * A Service has one main address of each family, as in MetalLB. Additional addresses follow them in its status and its record. Each
 * has a main address of its family, so the list itself shows where they begin.
 */

export const additionalAnnotation = `${apiGroup}/additional-ips`
export const allowAnnotation = `${apiGroup}/allow-additional-ips`
export const maxAdditional = 8

/** Returns the distinct entries of the annotation. Each may cause an Event, and a tenant can write thousands. */
export function readAdditional({ annotations }: Pick<ParsedService, "annotations">): readonly string[] {
  const entries = annotations[additionalAnnotation]?.split(/[\s,]+/, 2 * maxAdditional) ?? []
  return [...new Set(entries.flatMap((entry) => parseIp(entry) ?? (truncateText(entry, 64) || [])))]
}

/** Returns the additional addresses that a Service requests. */
export const listAdditional = (service: Pick<ParsedService, "annotations">): readonly Ip[] =>
  readAdditional(service).flatMap((entry) => parseIp(entry) ?? [])

/** Splits a Service's addresses where a family first repeats. */
export function splitAddresses<Text extends string>(
  all: readonly Text[],
): { readonly main: readonly Text[]; readonly additional: readonly Text[] } {
  if (all.length < 2) return { main: all, additional: [] }
  const families = all.map((text) => text.includes(":"))
  const start = families.findIndex((family, index) => families.indexOf(family) < index)
  return start < 0 ? { main: all, additional: [] } : { main: all.slice(0, start), additional: all.slice(start) }
}

/** Returns the Service with only its main addresses in its status. That is the same object, unless it has others. */
export function withMainOnly(service: ParsedService): ParsedService {
  if (service.ingress.length < 2) return service
  const { main, additional } = splitAddresses(service.ingress.flatMap(({ ip }) => parseIp(ip) ?? []))
  return additional.length === 0 ? service : { ...service, ingress: main.map((ip) => ({ ip })) }
}
