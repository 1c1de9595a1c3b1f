import { booleanField, integerField, objectField } from "./schema.ts"

const within = (minimum: number, maximum: number, description: string) =>
  integerField({ format: "int32", minimum, maximum, description })

/** The schema of a BFDProfile's `spec`. */
export const bfdProfileSchema = objectField("Timers and options of the BFD sessions that use this profile.", {
  detectMultiplier: within(2, 255, "Missed packets after which the session is down (RFC 5880 §6.8.4)."),
  echoInterval: within(10, 60_000, "Smallest interval between received echo packets, in milliseconds."),
  echoMode: booleanField("Use the echo function (RFC 5880 §6.4)."),
  minimumTtl: within(1, 254, "Smallest TTL to accept; multihop sessions only."),
  passiveMode: booleanField("Wait for the peer to start the session."),
  receiveInterval: within(10, 60_000, "Smallest interval between received control packets, in milliseconds."),
  transmitInterval: within(10, 60_000, "Smallest interval between sent control packets, in milliseconds."),
})
