import { isJsonEqual, isJsonObject, type JsonObject, setField } from "../../kubernetes/schema/json.ts"
import { cloneJson } from "../object.ts"
import { ApiError, badRequestError } from "../status.ts"

const MAX_OPERATIONS = 10_000

/**
 * Applies a JSON patch (RFC 6902).
 * @throws {ApiError} 400 if it is malformed, 413 if it is too long, or 422 if an operation fails.
 */
export function applyJsonPatch(target: unknown, patch: unknown): unknown {
  if (!Array.isArray(patch)) {
    throw badRequestError("error decoding patch: json: cannot unmarshal object into Go value of type jsonpatch.Patch")
  }
  if (patch.length > MAX_OPERATIONS) {
    const message = `The allowed maximum operations in a JSON patch is ${MAX_OPERATIONS}, got ${patch.length}`
    throw new ApiError(413, "RequestEntityTooLarge", message)
  }
  let document = cloneJson(target)
  for (const operation of patch) {
    if (!isJsonObject(operation)) throw badRequestError("error decoding patch: an operation is not an object")
    document = applyOperation(document, operation)
  }
  return document
}

function applyOperation(document: unknown, operation: JsonObject): unknown {
  const path = parsePointer(operation["path"])
  const hasValue = Object.hasOwn(operation, "value")
  switch (operation["op"]) {
    case "add":
      if (!hasValue) throw createRejection()
      return add(document, path, cloneJson(operation["value"]))
    case "remove":
      return remove(document, path)
    case "replace":
      if (!hasValue) throw createRejection()
      // As in kube-apiserver, a JSON patch `replace` of a value that does not exist acts like `add`.
      if (read(document, path) === undefined) return add(document, path, cloneJson(operation["value"]))
      return add(remove(document, path), path, cloneJson(operation["value"]))
    case "move": {
      const from = parsePointer(operation["from"])
      const value = read(document, from)
      if (value === undefined) throw createRejection()
      return add(remove(document, from), path, value)
    }
    case "copy": {
      const value = read(document, parsePointer(operation["from"]))
      if (value === undefined) throw createRejection()
      return add(document, path, cloneJson(value))
    }
    case "test":
      if (!isJsonEqual(read(document, path) ?? null, operation["value"] ?? null)) throw createRejection()
      return document
    default:
      throw createRejection()
  }
}

// Creates the 422 error for a JSON patch that cannot be applied. As in kube-apiserver, the message does not give the cause.
function createRejection(): ApiError {
  return new ApiError(422, "Invalid", "the server rejected our request due to an error in our request", {})
}

/** Parses a JSON Pointer (RFC 6901). */
function parsePointer(value: unknown): string[] {
  if (typeof value !== "string" || (value !== "" && !value.startsWith("/"))) throw createRejection()
  return value
    .split("/")
    .slice(1)
    .map((part) => part.replaceAll("~1", "/").replaceAll("~0", "~"))
}

function parseIndex(step: string, end: number): number {
  if (!/^(?:0|[1-9]\d{0,8})$/.test(step) || Number(step) > end) throw createRejection()
  return Number(step)
}

function read(document: unknown, path: readonly string[]): unknown {
  let current = document
  for (const step of path) {
    if (Array.isArray(current)) current = current[parseIndex(step, current.length - 1)]
    else if (isJsonObject(current) && Object.hasOwn(current, step)) current = current[step]
    else return undefined
  }
  return current
}

function findParent(document: unknown, path: readonly string[]): { container: unknown; step: string } {
  const container = read(document, path.slice(0, -1))
  return { container, step: path.at(-1) ?? "" }
}

function add(document: unknown, path: readonly string[], value: unknown): unknown {
  if (path.length === 0) return value
  const { container, step } = findParent(document, path)
  if (Array.isArray(container)) {
    container.splice(step === "-" ? container.length : parseIndex(step, container.length), 0, value)
  } else if (isJsonObject(container)) setField(container, step, value)
  else throw createRejection()
  return document
}

function remove(document: unknown, path: readonly string[]): unknown {
  if (path.length === 0) return null
  const { container, step } = findParent(document, path)
  if (Array.isArray(container)) container.splice(parseIndex(step, container.length - 1), 1)
  else if (isJsonObject(container) && Object.hasOwn(container, step)) delete container[step]
  else throw createRejection()
  return document
}
