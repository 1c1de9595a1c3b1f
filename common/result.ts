/** Success or a described failure. Decoders and compilers return it; they never throw. */
export type Result<T, E> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: E }

/** Creates a successful Result. */
export const ok = <T>(value: T): { readonly ok: true; readonly value: T } => ({ ok: true, value })
/** Creates a failed Result. */
export const err = <E>(error: E): { readonly ok: false; readonly error: E } => ({ ok: false, error })
