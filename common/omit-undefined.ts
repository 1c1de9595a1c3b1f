/** The fields of T, where optional fields may also be undefined. */
type Fields<T> = T extends unknown
  ? { [Name in keyof T]: {} extends Pick<T, Name> ? T[Name] | undefined : T[Name] }
  : never

/**
 * Returns a copy of an object without its undefined fields, for `exactOptionalPropertyTypes`.
 * Avoid it in per-frame or per-prefix code.
 * @example omitUndefined<Route>({ prefix, med })
 */
export const omitUndefined = <T extends object>(fields: NoInfer<Fields<T>>): T =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as T
