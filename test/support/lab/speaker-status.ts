import http from "node:http"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import type { TestLab } from "../../../lab/lab.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"

/** Returns undefined if the speaker does not respond. */
export function debugStatus(lab: TestLab, node: string): Promise<ReturnType<typeof read>> {
  return new Promise((resolve) => {
    const request = http.request(
      { socketPath: getDebugSocketPath(lab.layout, node), path: "/debug/status", timeout: 1000, agent: false },
      (response) => {
        let body = ""
        response.setEncoding("utf8")
        response.on("data", (chunk: string) => {
          body += chunk
        })
        response.on("end", () => resolve(read(body)))
      },
    )
    request.on("timeout", () => request.destroy(new Error("late")))
    request.on("error", () => resolve(undefined))
    request.end()
  })
}

function read(body: string) {
  try {
    const { gossip, liveness } = JSON.parse(body) as SpeakerStatus
    const { probesSent = 0, probesMissed = 0 } = liveness?.report?.counts ?? {}
    return {
      speakers: typeof gossip === "string" ? 0 : gossip.speakers.length,
      liveness: liveness?.state,
      probesSent,
      probesMissed,
    }
  } catch {
    return undefined
  }
}
