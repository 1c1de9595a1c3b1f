import type { SpeakerConfig } from "../../actors/speaker.ts"
import { ok } from "../../common/result.ts"
import { ip } from "./announcer/objects.ts"
import { openMemoryTables } from "./nat.ts"

export const apiIp = ip("192.0.2.100")

/** An API server of a simulated node, and the node's rules for the address. */
export class ScriptedServer {
  /** An HTTP status, `late` for no answer, or undefined if nothing listens. */
  answer: number | "late" | undefined = 200
  questions = 0
  resets = 0
  isShunned = false
  readonly tables = { ...openMemoryTables(), forgetFlows: () => ok(void this.resets++) }

  get config(): NonNullable<SpeakerConfig["apiAddress"]> {
    return {
      address: { ip: apiIp, ports: [6443] },
      openTables: () => this.tables,
      server: {
        ask: async () => {
          this.questions++
          return this.answer
        },
        listCertified: () => [apiIp],
        shun: (isShunned) => (this.isShunned = isShunned),
      },
    }
  }
}
