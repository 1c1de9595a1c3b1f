/** The fields of T, where optional fields may also be undefined. */
type Fields<T> = T extends unknown
  ? { [Name in keyof T]: {} extends Pick<T, Name> ? T[Name] | undefined : T[Name] }
  : never

/**
 * Returns a copy of an object without its undefined fields, as `exactOptionalPropertyTypes` requires. TypeScript infers
 * T from the assignment target. Name T if the target has no type: `omitUndefined<Route>({ prefix, med })`. Avoid the
 * copy in code that runs for each frame or prefix.
 */
export const omitUndefined = <T extends object>(fields: NoInfer<Fields<T>>): T =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as T
