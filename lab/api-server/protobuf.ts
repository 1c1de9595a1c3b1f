import { type JsonObject, setField } from "../../kubernetes/schema/json.ts"
import { badRequestError, mediaTypeError } from "./status.ts"
import { type ProtobufMessage, loadProtobufMessages } from "./protobuf-messages.ts"

// This file decodes Kubernetes' protobuf encoding, which kubectl sends for commands such as `create namespace`.

const MAGIC = Buffer.from("k8s\0")

/**
 * Decodes a protobuf body to JSON.
 * @throws {ApiError} 400 if it is malformed, or 415 for an unknown kind.
 */
export function decodeProtobuf(bytes: Buffer): JsonObject {
  if (!bytes.subarray(0, 4).equals(MAGIC)) throw badRequestError("the body is not in Kubernetes' protobuf encoding")
  // A runtime.Unknown message follows the 4-byte prefix. Field 1 has the apiVersion and kind, and field 2 the object.
  const envelope = readFields(bytes.subarray(4))
  const typeMeta = readFields(envelope.get(1))
  const apiVersion = decodeText(typeMeta.get(1))
  const kind = decodeText(typeMeta.get(2))
  const { kinds, fields } = loadProtobufMessages()
  // Clients send DeleteOptions with varying API versions.
  const name = kind === "DeleteOptions" ? "meta/v1.DeleteOptions" : (kinds.get(`${apiVersion} ${kind}`) ?? "")
  const message = fields.get(name)
  if (message === undefined) throw mediaTypeError(["application/json", "application/yaml"])
  return { apiVersion, kind, ...decodeMessage(message, envelope.get(2), 0) }
}

/** The raw value of a protobuf field: a bigint for a varint, bytes for other wire types, or undefined if it is absent. */
type WireValue = bigint | Uint8Array | undefined

/** Yields the number and value of each field in an encoded protobuf message. Yields nothing if the input is not a byte array. */
function* iterateFields(bytes: WireValue): Generator<{ readonly number: number; readonly value: bigint | Uint8Array }> {
  if (!(bytes instanceof Uint8Array)) return

  let position = 0
  const readVarint = (): bigint => {
    let result = 0n
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = bytes[position++]
      if (byte === undefined) throw createTruncationError()
      result |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return BigInt.asIntN(64, result)
    }
    throw badRequestError("protobuf: a number is too long")
  }

  const take = (length: number): Uint8Array => {
    if (length < 0 || position + length > bytes.length) throw createTruncationError()
    position += length
    return bytes.subarray(position - length, position)
  }

  while (position < bytes.length) {
    const tag = Number(readVarint())
    const number = Math.floor(tag / 8)
    switch (tag & 7) {
      case 0:
        yield { number, value: readVarint() }
        break
      case 1:
        yield { number, value: take(8) }
        break
      case 2:
        yield { number, value: take(Number(readVarint())) }
        break
      case 5:
        yield { number, value: take(4) }
        break
      default:
        throw badRequestError("protobuf: unknown wire type")
    }
  }
}

function createTruncationError(): Error {
  return badRequestError("protobuf: unexpected end of the message")
}

/** Decodes the fields of a protobuf message, keyed by field number. If a field occurs several times, the last value wins. */
const readFields = (bytes: WireValue): ReadonlyMap<number, WireValue> =>
  new Map(iterateFields(bytes).map(({ number, value }) => [number, value]))

const decodeText = (bytes: WireValue): string =>
  bytes instanceof Uint8Array ? Buffer.from(bytes).toString("utf8") : ""

function decodeMessage(message: ProtobufMessage, bytes: WireValue, depth: number): JsonObject {
  if (depth > 20) throw badRequestError("protobuf: messages are nested too deep")
  const result: JsonObject = {}
  for (const { number, value } of iterateFields(bytes)) {
    const field = message.get(number)
    if (field === undefined) continue
    const { name, type, isRepeated, isOptional } = field
    if (type.startsWith("map:")) {
      const entry = decodeMapEntry(type.slice("map:".length), value, depth)
      const map = (result[name] ??= {}) as JsonObject
      setField(map, entry.key, entry.value)
      continue
    }
    const decoded = decodeValue(type, value, depth)
    if (isRepeated) result[name] = [...((result[name] as unknown[] | undefined) ?? []), decoded]
    else if (name === "") Object.assign(result, decoded)
    else if (!(isOptional && (decoded === "" || decoded === 0 || decoded === false))) setField(result, name, decoded)
  }
  return result
}

function decodeMapEntry(type: string, bytes: bigint | Uint8Array, depth: number): { key: string; value: unknown } {
  const fields = readFields(bytes)
  const key = decodeText(fields.get(1))
  const value = fields.get(2)
  if (value === undefined) return { key, value: "" }
  return { key, value: type.endsWith("*") ? decodeStringList(value) : decodeValue(type, value, depth) }
}

/** Decodes a protobuf message that only wraps a list of strings. Protobuf needs the wrapper for lists in map values. */
const decodeStringList = (bytes: bigint | Uint8Array): readonly string[] =>
  [...iterateFields(bytes)].flatMap(({ value }) => (value instanceof Uint8Array ? decodeText(value) : []))

const toExactNumber = (value: bigint): number | bigint => (Number.isSafeInteger(Number(value)) ? Number(value) : value)

function decodeValue(type: string, value: bigint | Uint8Array, depth: number): unknown {
  if (!(value instanceof Uint8Array)) return type === "bool" ? value !== 0n : toExactNumber(value)
  switch (type) {
    case "text":
      return decodeText(value)
    case "bytes":
      return Buffer.from(value).toString("base64")
    case "time":
      return decodeTime(value, 0)
    case "microTime":
      return decodeTime(value, 6)
    case "intOrString":
      return decodeIntOrString(value)
    case "quantity":
      return decodeWrappedText(value)
    case "raw":
      return parseEmbeddedJson(decodeWrappedText(value))
    default: {
      const message = loadProtobufMessages().fields.get(type)
      if (message === undefined) throw badRequestError("protobuf: a field has the wrong wire type")
      return decodeMessage(message, value, depth + 1)
    }
  }
}

/** Decodes a protobuf message whose only field is a string or bytes, and returns that field as text. */
const decodeWrappedText = (bytes: Uint8Array): string => decodeText(readFields(bytes).get(1))

function parseEmbeddedJson(text: string): unknown {
  if (text === "") return null
  try {
    return JSON.parse(text)
  } catch {
    throw badRequestError("protobuf: an embedded object is not JSON")
  }
}

/** Decodes a Time message: field 1 is seconds, field 2 is nanoseconds. */
function decodeTime(bytes: Uint8Array, digits: number): string | null {
  const fields = readFields(bytes)
  const nanoseconds = Number(fields.get(2) ?? 0)
  const date = new Date(Number(fields.get(1) ?? 0) * 1000)
  if (Number.isNaN(date.getTime()) || bytes.length === 0) return null
  const whole = date.toISOString().slice(0, 19)
  return digits === 0 ? `${whole}Z` : `${whole}.${String(nanoseconds).padStart(9, "0").slice(0, digits)}Z`
}

/** Decodes an IntOrString message: field 1 is the type, field 2 the integer, field 3 the string. */
function decodeIntOrString(bytes: Uint8Array): number | string {
  const fields = readFields(bytes)
  return fields.get(1) === 1n ? decodeText(fields.get(3)) : Number(fields.get(2) ?? 0)
}
