/** An error in the configuration, with its object, field and message. If MetalLB has the same check, the message is MetalLB's. */
export interface ValidationError {
  readonly object: { readonly kind: ConfigurationKind; readonly name: string }
  readonly field?: string
  readonly text: string
  /** Set if a referenced object is missing. The error goes away when that object is created. */
  readonly isTransient?: true
  /** Set if only a write of the object is refused. A speaker still runs a stored one, whose session may be in use. */
  readonly isTolerated?: true
  /** Name of the conflicting object of the same kind. */
  readonly other?: string
}

/** The kinds of custom resources that make up the configuration. */
export type ConfigurationKind =
  "IPAddressPool" | "L2Advertisement" | "BGPAdvertisement" | "BGPPeer" | "Community" | "BFDProfile"

interface ConflictWithOtherObject {
  /** The name of the conflicting object of the same kind. */
  readonly other: string
}

/** Records a validation error for one object, without stopping the validation. */
export type AddError = (
  field: string,
  message: string,
  cause?: "referenced-object-missing" | ConflictWithOtherObject,
) => void

/**
 * Returns `addError`, which appends a validation error for one object to `errors`, and `isValid`, which is true if none was
 * added.
 */
export function collectErrors(
  errors: ValidationError[],
  kind: ConfigurationKind,
  name: string,
): { addError: AddError; isValid: () => boolean } {
  const before = errors.length
  return {
    addError: (field, text, cause) =>
      void errors.push({
        object: { kind, name },
        field,
        text,
        ...(cause === "referenced-object-missing" ? { isTransient: true } : cause),
      }),
    isValid: () => errors.length === before,
  }
}

/** Returns the names of the objects of one kind that have an error. */
export const listInvalidNames = (errors: readonly ValidationError[], kind: ConfigurationKind): ReadonlySet<string> =>
  new Set(errors.flatMap(({ object }) => (object.kind === kind ? object.name : [])))
