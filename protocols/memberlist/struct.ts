import type { MsgpackReader } from "./msgpack.ts"
import type { MsgpackWriter } from "./msgpack-writer.ts"

/** The codec that reads and writes one field of a msgpack struct. */
interface Field<T> {
  readonly zero: T
  read(reader: MsgpackReader, name: string): T
  write(writer: MsgpackWriter, value: T): void
  /** Returns true if the value is empty, so that the field is left out of the encoded map. */
  readonly isOmitted?: (value: T) => boolean
}

export const uint8Field: Field<number> = createUnsignedField(0xff)
export const uint16Field: Field<number> = createUnsignedField(0xffff)
export const uint32Field: Field<number> = createUnsignedField(0xffff_ffff)
/**
 * The codec of a msgpack field that holds a count. The field is signed in Go, but this codec rejects negative values, because
 * they crash memberlist 0.5.1.
 */
export const countField: Field<number> = {
  zero: 0,
  read: (reader, name) => reader.readBounded(name, 0x7fff_ffff),
  write: (writer, value) => writer.signed(value),
}
export const boolField: Field<boolean> = {
  zero: false,
  read: (reader, name) => reader.boolean(name),
  write: (writer, value) => writer.boolean(value),
}
export const textField: Field<string> = {
  zero: "",
  read: (reader, name) => reader.text(name),
  write: (writer, value) => writer.text(value),
}
export const bytesField: Field<Uint8Array | undefined> = {
  zero: undefined,
  read: (reader, name) => reader.raw(name),
  write: (writer, value) => writer.raw(value),
}
export const optionalField = <T>(field: Field<T>, isOmitted: (value: T) => boolean): Field<T> => ({
  ...field,
  isOmitted,
})

function createUnsignedField(max: number): Field<number> {
  return {
    zero: 0,
    read: (reader, name) => reader.readBounded(name, max),
    write: (writer, value) => writer.unsigned(value),
  }
}

/**
 * The fields of a msgpack struct, by their names on the wire. List them in the order of memberlist's Go struct, because a struct
 * can also arrive as an array of values in that order.
 */
type Fields = Readonly<
  Record<string, Field<never> | Field<number> | Field<boolean> | Field<string> | typeof bytesField>
>
type Value<F> = F extends Field<infer T> ? T : never

/** The type of a decoded msgpack struct. Field names start in lower case, so `SeqNo` on the wire becomes `seqNo`. */
export type DecodedStruct<F> = { readonly [K in keyof F & string as Uncapitalize<K>]: Value<F[K]> }

export interface Struct<T> {
  /** Reads the struct. The result is valid only if the reader has no error afterwards. */
  read(reader: MsgpackReader): T
  write(writer: MsgpackWriter, value: T): void
}

interface Row {
  readonly name: string
  readonly key: string
  readonly field: Field<unknown>
}

export function defineStruct<F extends Fields>(structName: string, fields: F): Struct<DecodedStruct<F>> {
  const declared: Row[] = Object.entries(fields).map(([name, field]) => ({
    name,
    key: name.charAt(0).toLowerCase() + name.slice(1),
    field: field as Field<unknown>,
  }))
  const byName = new Map(declared.map((row) => [row.name, row]))
  // Sort the fields by name in byte order. All names are ASCII, so JavaScript's string comparison gives that order.
  const sorted = [...declared].sort((a, b) => (a.name < b.name ? -1 : 1))

  return {
    read(reader) {
      const body: Record<string, unknown> = {}
      for (const row of declared) body[row.key] = row.field.zero
      const { isKeyed, count } = reader.struct(structName)
      for (let i = 0; i < count && !reader.error; i++) {
        const row = isKeyed ? byName.get(reader.text(`${structName} key`)) : declared[i]
        if (row) body[row.key] = row.field.read(reader, `${structName} ${row.name}`)
        else reader.skip()
      }
      return body as DecodedStruct<F>
    },
    write(writer, value) {
      const body = value as Readonly<Record<string, unknown>>
      const present = sorted.filter(({ key, field }) => !field.isOmitted?.(body[key]))
      writer.map(present.length)
      for (const { name, key, field } of present) {
        writer.text(name)
        field.write(writer, body[key])
      }
    },
  }
}
