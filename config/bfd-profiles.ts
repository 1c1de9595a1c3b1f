import type { BFDProfileSpec, ParsedResource } from "./objects.ts"
import { bfdFields } from "./resources/bfd-profile.ts"
import { collectErrors, type ValidationError } from "./validation-error.ts"

type BfdProfileResource = ParsedResource<BFDProfileSpec>

/** MetalLB's words for the BFD parameters, in the order in which MetalLB checks them. */
const labels = [
  { field: "detectMultiplier", label: "detect multiplier" },
  { field: "receiveInterval", label: "receive interval" },
  { field: "transmitInterval", label: "transmit interval" },
  { field: "minimumTtl", label: "minimum ttl" },
  { field: "echoInterval", label: "echo interval" },
] as const satisfies readonly { field: keyof BFDProfileSpec; label: string }[]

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
    for (const { field, label } of labels) {
      const { minimum: min, maximum: max } = bfdFields[field]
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
