import type { LabLayout } from "./layout.ts"
import { runProgram } from "./run.ts"

export interface ClientResponse {
  readonly ok: boolean
  /** The response body if the request succeeded. Otherwise the error message. */
  readonly text: string
  readonly ms: number
}

/** The lab's client machine, which sends HTTP requests to Service addresses. */
export interface LabClient {
  request(ip: string, timeoutSeconds: number): Promise<ClientResponse>
  /** Returns the MAC address in the neighbor cache, or undefined if there is no entry. */
  getLearnedMac(ip: string): Promise<string | undefined>
  /** Deletes `ip` from the client's neighbor cache, so that the next HTTP request must resolve it by ARP or NDP. */
  forgetMac(ip: string): Promise<void>
}

/** Returns a lab client that sends its HTTP requests with curl, from the client host's network namespace. */
export const createNamespaceClient = (lab: LabLayout): LabClient => ({
  request: (ip, timeoutSeconds) => curlFromClient(lab, ip, timeoutSeconds),
  async getLearnedMac(ip) {
    const { out } = await runProgram("ip", ["-n", lab.client.namespace, "neigh", "show", ip, "dev", "eth0"])
    return /lladdr ([0-9a-f:]{17}) (?!FAILED|INCOMPLETE)/.exec(out)?.[1]
  },
  async forgetMac(ip) {
    await runProgram("ip", ["-n", lab.client.namespace, "neigh", "del", ip, "dev", "eth0"])
  },
})

/** Sends an HTTP request to `ip` with curl, from the network namespace of the lab's client. */
export async function curlFromClient(lab: LabLayout, ip: string, timeoutSeconds = 2): Promise<ClientResponse> {
  const startMs = performance.now()
  const result = await runProgram("ip", [
    "netns",
    "exec",
    lab.client.namespace,
    "curl",
    "-sS",
    "--connect-timeout",
    String(timeoutSeconds),
    "--max-time",
    String(timeoutSeconds),
    `http://${ip.includes(":") ? `[${ip}]` : ip}/`,
  ])
  return {
    ok: result.code === 0,
    text: (result.code === 0 ? result.out : result.error).trim(),
    ms: performance.now() - startMs,
  }
}
