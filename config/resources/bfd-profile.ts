import { booleanSchema, integerSchema, objectSchema } from "./schema.ts"

const rangeField = (minimum: number, maximum: number, description: string) =>
  integerSchema({ format: "int32", minimum, maximum, description })

/** The schema of a BFDProfile's `spec`. */
export const bfdProfileSchema = objectSchema("Timers and options of the BFD sessions that use this profile.", {
  detectMultiplier: rangeField(2, 255, "Missed packets after which the session is down (RFC 5880 §6.8.4)."),
  echoInterval: rangeField(10, 60_000, "Smallest interval between received echo packets, in milliseconds."),
  echoMode: booleanSchema("Use the echo function (RFC 5880 §6.4)."),
  minimumTtl: rangeField(1, 254, "Smallest TTL to accept; multihop sessions only."),
  passiveMode: booleanSchema("If true, the node waits for the peer to start the BFD session."),
  receiveInterval: rangeField(10, 60_000, "Smallest interval between received control packets, in milliseconds."),
  transmitInterval: rangeField(10, 60_000, "Smallest interval between sent control packets, in milliseconds."),
})
