import type { BFDProfileSpec, ParsedResource } from "./objects.ts"
import { collectErrors, type ValidationError } from "./validation-error.ts"

type BfdProfileResource = ParsedResource<BFDProfileSpec>

/** FRR's limits for the BFD parameters (RFC 5880 §4.1 and §6.8.1), in the order in which MetalLB checks them. */
const ranges = [
  { field: "detectMultiplier", label: "detect multiplier", min: 2, max: 255 },
  { field: "receiveInterval", label: "receive interval", min: 10, max: 60_000 },
  { field: "transmitInterval", label: "transmit interval", min: 10, max: 60_000 },
  { field: "minimumTtl", label: "minimum ttl", min: 1, max: 254 },
  { field: "echoInterval", label: "echo interval", min: 10, max: 60_000 },
] as const satisfies readonly { field: keyof BFDProfileSpec; label: string; min: number; max: number }[]

/** Returns the valid BFDProfiles by name. Adds the validation errors of invalid ones to `errors`. */
export function parseBfdProfiles(
  profiles: readonly BfdProfileResource[],
  errors: ValidationError[],
): ReadonlyMap<string, BFDProfileSpec> {
  const valid = new Map<string, BFDProfileSpec>()
  const names = new Set<string>()
  for (const [index, { name, spec }] of profiles.entries()) {
    const { addError, isValid } = collectErrors(errors, "BFDProfile", name)
    const addProfileError = (field: string, text: string) =>
      addError(field, `parsing bfd profile #${index + 1}: ${text}`)
    if (name === "") addProfileError("name", "missing bfd profile name")
    for (const { field, label, min, max } of ranges) {
      const value = spec[field]
      if (value === undefined || (value >= min && value <= max)) continue
      addProfileError(field, `invalid value ${value}, must be in ${min}-${max} range\ninvalid ${label} value`)
    }
    if (names.has(name)) addError("name", `found duplicate bfd profile name ${name}`)
    names.add(name)
    if (isValid()) valid.set(name, spec)
  }
  return valid
}
