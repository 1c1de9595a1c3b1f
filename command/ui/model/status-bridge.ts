import { getObjectAt, asString, type JsonObject } from "../../../common/json.ts"
import { splitAddresses } from "../../../config/additional-ips.ts"
import { getIngressAddresses } from "../../admin/connect/select-services.ts"
import { type ObjectSet, toObjectKey } from "../../admin/manifests/objects.ts"
import { readPartKey } from "../../admin/manifests/reported-status.ts"
import type { Layer2Announcer } from "./live-records.ts"

const bridgeMs = 1_000

/**
 * In a move, the old ServiceL2Status is deleted before the new one is created. Where no records cover the node, as for a user
 * who may not read them, this keeps the address on it for that moment.
 */
export class StatusBridge {
  readonly answering = new Map<string, Layer2Announcer>()
  readonly #onChange: () => void

  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  onWritten(ips: readonly string[]): void {
    for (const ip of ips) this.answering.delete(ip)
  }

  onDeleted(ips: readonly string[], node: string): void {
    const previous = { node }
    for (const ip of ips) this.answering.set(ip, previous)
    setTimeout(() => {
      this.onWritten(ips.filter((ip) => this.answering.get(ip) === previous))
      this.#onChange()
    }, bridgeMs).unref()
  }
}

export const getStatusNode = (status: JsonObject): string => asString(getObjectAt(status, "status")["node"])

/** Returns the addresses that a ServiceL2Status refers to. */
export function findStatusAddresses(objects: ObjectSet, status: JsonObject): readonly string[] {
  const { serviceNamespace, serviceName } = getObjectAt(status, "status")
  const id = { kind: "Service", namespace: asString(serviceNamespace), name: asString(serviceName) }
  const [, , additional] = readPartKey(status).split("/")
  return additional === undefined
    ? splitAddresses(getIngressAddresses(objects.get(toObjectKey(id)))).main
    : [additional]
}
