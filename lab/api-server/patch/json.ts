import jsonPatch, { type Operation } from "fast-json-patch"
import { isJsonObject } from "../../../kubernetes/schema/json.ts"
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
  if (patch.some((operation) => !isJsonObject(operation))) {
    throw badRequestError("error decoding patch: an operation is not an object")
  }
  try {
    return cloneJson(patch).reduce(applyOperation, cloneJson(target))
  } catch {
    // As in kube-apiserver, the message does not give the cause.
    throw new ApiError(422, "Invalid", "the server rejected our request due to an error in our request", {})
  }
}

function applyOperation(document: unknown, operation: Operation): unknown {
  const read = (pointer: string): unknown => jsonPatch.getValueByPointer(document, pointer)
  const readParent = (pointer: string) => read(pointer.slice(0, pointer.lastIndexOf("/")))
  // Unlike the library, kube-apiserver takes an index with leading zeros.
  const trim = (pointer: string) =>
    /\/0\d+$/.test(pointer) && Array.isArray(readParent(pointer)) ? pointer.replace(/\/0+(?=\d+$)/, "/") : pointer
  const apply = (step: Operation) =>
    jsonPatch.applyOperation(document, { ...step, path: trim(step.path) }, true).newDocument

  const { path } = operation
  // The library takes an empty or huge index for 0, and reads an array's `length`.
  for (const pointer of "from" in operation ? [path, operation.from] : [path])
    if (pointer !== "" && Array.isArray(readParent(pointer)) && !/\/(-|\d{1,9})$/.test(pointer))
      throw new Error("invalid index")

  // kube-apiserver departs from the RFC: an object's missing field can be replaced, and equals null.
  const isMissing = () => isJsonObject(readParent(path)) && read(path) === undefined
  switch (operation.op) {
    case "add":
    case "remove":
      return apply(operation)
    case "replace":
      return apply(isMissing() ? { ...operation, op: "add" } : operation)
    case "test": {
      const value: unknown = operation.value ?? null
      return isMissing() && value === null ? document : apply({ ...operation, value })
    }
    case "move":
    case "copy": {
      // The library's own move and copy accept an index past the end, and fail on a BigInt.
      const value = cloneJson(read(operation.from))
      if (operation.op === "move") apply({ op: "remove", path: operation.from })
      return apply({ op: "add", path, value })
    }
    case "_get": // The library's internal operation.
    default:
      throw new Error("unknown operation")
  }
}
