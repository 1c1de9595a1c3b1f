import { badRequestError, unsupportedMediaTypeError } from "./status.ts"
import { type JsonObject, setField } from "./object.ts"
import { type ProtobufMessage, loadProtobufMessages } from "./protobuf-messages.ts"

// Decodes Kubernetes' protobuf encoding. kubectl sends it for commands such as `create namespace`, and accepts JSON responses.
// The envelope is `k8s\0` and a runtime.Unknown with the fields 1 TypeMeta (1 apiVersion, 2 kind) and 2 raw bytes.

const MAGIC = Buffer.from("k8s\0")

/**
 * Decodes a protobuf body to JSON.
 * @throws {ApiError} 400 if it is malformed, or 415 for an unknown kind.
 */
export function decodeProtobuf(bytes: Buffer): JsonObject {
  if (!bytes.subarray(0, 4).equals(MAGIC)) throw badRequestError("the body is not in Kubernetes' protobuf encoding")
  let apiVersion = ""
  let kind = ""
  let raw: Uint8Array = new Uint8Array()
  for (const { number, value } of fieldsOf(bytes.subarray(4))) {
    if (number === 2 && value instanceof Uint8Array) raw = value
    if (number !== 1 || !(value instanceof Uint8Array)) continue
    for (const inner of fieldsOf(value)) {
      if (!(inner.value instanceof Uint8Array)) continue
      if (inner.number === 1) apiVersion = textOf(inner.value)
      if (inner.number === 2) kind = textOf(inner.value)
    }
  }
  const { kinds, fields } = loadProtobufMessages()
  // Clients send DeleteOptions with varying API versions.
  const name = kind === "DeleteOptions" ? "meta/v1.DeleteOptions" : (kinds.get(`${apiVersion} ${kind}`) ?? "")
  const message = fields.get(name)
  if (message === undefined) throw unsupportedMediaTypeError(["application/json", "application/yaml"])
  return { apiVersion, kind, ...decodeMessage(message, raw, 0) }
}

interface WireField {
  readonly number: number
  readonly value: bigint | Uint8Array
}

function* fieldsOf(bytes: Uint8Array): Generator<WireField> {
  let position = 0
  const varint = (): bigint => {
    let result = 0n
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = bytes[position++]
      if (byte === undefined) throw truncated()
      result |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return BigInt.asIntN(64, result)
    }
    throw badRequestError("protobuf: a number is too long")
  }
  const take = (length: number): Uint8Array => {
    if (length < 0 || position + length > bytes.length) throw truncated()
    position += length
    return bytes.subarray(position - length, position)
  }
  while (position < bytes.length) {
    const tag = Number(varint())
    const number = Math.floor(tag / 8)
    switch (tag & 7) {
      case 0:
        yield { number, value: varint() }
        break
      case 1:
        yield { number, value: take(8) }
        break
      case 2:
        yield { number, value: take(Number(varint())) }
        break
      case 5:
        yield { number, value: take(4) }
        break
      default:
        throw badRequestError("protobuf: unknown wire type")
    }
  }
}

function truncated(): Error {
  return badRequestError("protobuf: unexpected end of the message")
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("utf8")
}

function decodeMessage(message: ProtobufMessage, bytes: Uint8Array, depth: number): JsonObject {
  if (depth > 20) throw badRequestError("protobuf: messages are nested too deep")
  const result: JsonObject = {}
  for (const { number, value } of fieldsOf(bytes)) {
    const field = message.get(number)
    if (field === undefined) continue
    const { name, type, isRepeated: many, optional } = field
    if (type.startsWith("map:")) {
      const entry = mapEntry(type.slice("map:".length), value, depth)
      const map = (result[name] ??= {}) as JsonObject
      setField(map, entry.key, entry.value)
      continue
    }
    const decoded = decodeValue(type, value, depth)
    if (many) result[name] = [...((result[name] as unknown[] | undefined) ?? []), decoded]
    else if (name === "") Object.assign(result, decoded)
    else if (!(optional && (decoded === "" || decoded === 0 || decoded === false))) setField(result, name, decoded)
  }
  return result
}

function mapEntry(type: string, bytes: bigint | Uint8Array, depth: number): { key: string; value: unknown } {
  let key = ""
  let value: unknown = ""
  for (const field of bytes instanceof Uint8Array ? fieldsOf(bytes) : []) {
    if (field.number === 1 && field.value instanceof Uint8Array) key = textOf(field.value)
    if (field.number === 2) value = type.endsWith("*") ? itemsOf(field.value) : decodeValue(type, field.value, depth)
  }
  return { key, value }
}

/** Decodes a string list in a map value, which is wrapped in a message. */
const itemsOf = (bytes: bigint | Uint8Array): readonly string[] =>
  bytes instanceof Uint8Array
    ? [...fieldsOf(bytes)].flatMap(({ value }) => (value instanceof Uint8Array ? textOf(value) : []))
    : []

const exactNumber = (value: bigint): number | bigint => (Number.isSafeInteger(Number(value)) ? Number(value) : value)

function decodeValue(type: string, value: bigint | Uint8Array, depth: number): unknown {
  if (!(value instanceof Uint8Array)) return type === "bool" ? value !== 0n : exactNumber(value)
  switch (type) {
    case "text":
      return textOf(value)
    case "bytes":
      return Buffer.from(value).toString("base64")
    case "time":
      return timeOf(value, 0)
    case "microTime":
      return timeOf(value, 6)
    case "intOrString":
      return intOrString(value)
    case "quantity":
      return innerText(value)
    case "raw":
      return jsonOf(innerText(value))
    default: {
      const message = loadProtobufMessages().fields.get(type)
      if (message === undefined) throw badRequestError("protobuf: a field has the wrong wire type")
      return decodeMessage(message, value, depth + 1)
    }
  }
}

/** Decodes a message whose only field is a string or bytes. */
function innerText(bytes: Uint8Array): string {
  for (const { number, value } of fieldsOf(bytes)) if (number === 1 && value instanceof Uint8Array) return textOf(value)
  return ""
}

function jsonOf(text: string): unknown {
  if (text === "") return null
  try {
    return JSON.parse(text)
  } catch {
    throw badRequestError("protobuf: an embedded object is not JSON")
  }
}

/** Decodes a Time message: field 1 is seconds, field 2 is nanoseconds. */
function timeOf(bytes: Uint8Array, digits: number): string | null {
  let seconds = 0
  let nanoseconds = 0
  for (const { number, value } of fieldsOf(bytes)) {
    if (number === 1) seconds = Number(value)
    if (number === 2) nanoseconds = Number(value)
  }
  const date = new Date(seconds * 1000)
  if (Number.isNaN(date.getTime()) || bytes.length === 0) return null
  const whole = date.toISOString().slice(0, 19)
  return digits === 0 ? `${whole}Z` : `${whole}.${String(nanoseconds).padStart(9, "0").slice(0, digits)}Z`
}

/** Decodes an IntOrString message: field 1 is the type, field 2 the integer, field 3 the string. */
function intOrString(bytes: Uint8Array): number | string {
  let isText = false
  let number = 0
  let text = ""
  for (const field of fieldsOf(bytes)) {
    if (field.number === 1) isText = field.value === 1n
    if (field.number === 2) number = Number(field.value)
    if (field.number === 3 && field.value instanceof Uint8Array) text = textOf(field.value)
  }
  return isText ? text : number
}
