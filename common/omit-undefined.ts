/** The fields of T, where optional fields may also be undefined. */
type Fields<T> = T extends unknown
  ? { [Name in keyof T]: {} extends Pick<T, Name> ? T[Name] | undefined : T[Name] }
  : never

/**
 * Returns a copy of an object without its undefined fields, for `exactOptionalPropertyTypes`.
 * Avoid it in per-frame or per-prefix code.
 * @example omitUndefined<Route>({ prefix, med })
 */
export function omitUndefined<T extends object>(fields: NoInfer<Fields<T>>): T {
  const copy: Record<string, unknown> = {}
  for (const name of Object.keys(fields)) {
    const value: unknown = fields[name as keyof typeof fields]
    // Parsed JSON can have the field `__proto__`, whose assignment would replace the prototype.
    if (value !== undefined && name !== "__proto__") copy[name] = value
  }
  return copy as T
}
