import { bfdProfileSchema as spec } from "../../config/resources/bfd-profile.ts"
import { emptyStatusSchema } from "./fields.ts"
import type { CrdSpec } from "./kind.ts"

export const bfdProfileCrd: CrdSpec = {
  kind: "BFDProfile",
  plural: "bfdprofiles",
  versions: [
    {
      name: "v1beta1",
      description: "Settings for BFD sessions (RFC 5880). BGPPeers refer to a profile by name.",
      isStorage: true,
      properties: { spec, status: emptyStatusSchema("BFDProfile") },
      columns: [
        { name: "Passive Mode", path: ".spec.passiveMode", type: "boolean" },
        { name: "Transmit Interval", path: ".spec.transmitInterval", type: "integer" },
        { name: "Receive Interval", path: ".spec.receiveInterval", type: "integer" },
        { name: "Multiplier", path: ".spec.detectMultiplier", type: "integer" },
      ],
    },
  ],
}
