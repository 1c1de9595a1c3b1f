/** An error in the configuration, with object, field and message. The message is MetalLB's where it has the rule. */
export interface ValidationError {
  readonly object: { readonly kind: ConfigurationKind; readonly name: string }
  readonly field?: string
  readonly text: string
  /** Set if a referenced object is missing. The error goes away when that object is created. */
  readonly isTransient?: true
  /** Name of the conflicting object of the same kind. */
  readonly other?: string
}

/** The kinds of custom resources that make up the configuration. */
export type ConfigurationKind =
  | "IPAddressPool"
  | "L2Advertisement"
  | "BGPAdvertisement"
  | "BGPPeer"
  | "Community"
  | "BFDProfile"

/**
 * Records an error for one object, and lets validation continue. `more` marks it as transient or names a conflicting
 * object.
 */
export type AddError = (field: string, text: string, more?: "transient" | { readonly other: string }) => void

/** Returns functions that append one object's errors to `into`, and check that there were none. */
export function collectErrors(
  into: ValidationError[],
  kind: ConfigurationKind,
  name: string,
): { addError: AddError; isValid: () => boolean } {
  const before = into.length
  return {
    addError: (field, text, more) =>
      void into.push({ object: { kind, name }, field, text, ...(more === "transient" ? { isTransient: true } : more) }),
    isValid: () => into.length === before,
  }
}
