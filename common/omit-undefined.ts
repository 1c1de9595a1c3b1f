/** The fields of T; those that T may lack may also be undefined. */
type Fields<T> = T extends unknown
  ? { [Name in keyof T]: {} extends Pick<T, Name> ? T[Name] | undefined : T[Name] }
  : never

/**
 * The same object without its undefined fields. `exactOptionalPropertyTypes` keeps apart a field that is absent and one
 * that is undefined, because deep comparisons do. With `given` an object is still written as a plain list of its fields:
 *
 *     const route: Route = omitUndefined({ prefix, med })     // `med` may be undefined: then the route has no such field
 *
 * TypeScript takes T from where the object goes to, so a misspelt or missing field does not compile. Where that place has no
 * type of its own, name it: `omitUndefined<Route>({ … })`. The object is copied: not for code that runs per frame or per prefix.
 */
export const omitUndefined = <T extends object>(fields: NoInfer<Fields<T>>): T =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as T
