import { startTraffic, type TrafficStarter } from "../../command/admin/chaos/traffic.ts"
import type { LabClient } from "../client.ts"

/** Runs the client on a simulated network. A request is an ARP or NDP lookup there, so no connection is open. */
export const simulatedTraffic =
  (client: LabClient): TrafficStarter =>
  (targets) =>
    startTraffic(targets, async ({ ip }, timeoutMs) => {
      const { ok, text } = await client.request(ip, timeoutMs / 1000)
      return ok ? { isOpen: false } : { isOpen: false, error: text }
    })
