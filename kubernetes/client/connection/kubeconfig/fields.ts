import path from "node:path"
import { asString, getObjectAt, isObject, type JsonObject } from "../../../../common/json.ts"
import { err, ok, type Result } from "../../../../common/result.ts"
import type { Entry, Selection } from "./files.ts"

const isString = (value: unknown) => typeof value === "string"
const isStrings = (value: unknown) => Array.isArray(value) && value.every(isString)
const types = {
  string: isString,
  path: isString,
  boolean: (value: unknown) => typeof value === "boolean",
  list: Array.isArray,
  "list of strings": isStrings,
  mapping: isObject,
  "mapping to lists of strings": (value: unknown) => isObject(value) && Object.values(value).every(isStrings),
}

/** The fields of https://kubernetes.io/docs/reference/config-api/kubeconfig.v1/ that affect a connection. */
const fieldTypes: Readonly<Record<keyof Selection, Readonly<Record<string, keyof typeof types>>>> = {
  context: { cluster: "string", user: "string", namespace: "string" },
  cluster: {
    server: "string",
    "tls-server-name": "string",
    "insecure-skip-tls-verify": "boolean",
    "certificate-authority": "path",
    "certificate-authority-data": "string",
    "proxy-url": "string",
    "disable-compression": "boolean",
    extensions: "list",
  },
  user: {
    "client-certificate": "path",
    "client-certificate-data": "string",
    "client-key": "path",
    "client-key-data": "string",
    token: "string",
    tokenFile: "path",
    as: "string",
    "as-uid": "string",
    "as-groups": "list of strings",
    "as-user-extra": "mapping to lists of strings",
    username: "string",
    password: "string",
    "auth-provider": "mapping",
    exec: "mapping",
  },
}

/** Pairs of fields that kubectl refuses together. */
const conflicts = [
  ["certificate-authority", "certificate-authority-data"],
  ["certificate-authority", "insecure-skip-tls-verify"],
  ["certificate-authority-data", "insecure-skip-tls-verify"],
  ["client-certificate", "client-certificate-data"],
  ["client-key", "client-key-data"],
  ["token", "username"],
  ["tokenFile", "username"],
  ["exec", "auth-provider"],
] as const

/**
 * Checks the selected entries, and makes their paths absolute. Like kubectl, it drops unknown and empty fields, so a field
 * that is present applies. An error names the entry and the field.
 */
export function normalizeSelection(selection: Selection): Result<Selection, string> {
  const normalized = { ...selection }
  for (const kind of ["context", "cluster", "user"] as const) {
    const fields = normalizeFields(selection[kind], fieldTypes[kind])
    if (!fields.ok) return err(`${kind} "${selection[kind].name}": ${fields.error}`)
    normalized[kind] = { ...selection[kind], fields: fields.value }
  }
  return ok(normalized)
}

function normalizeFields(entry: Entry, known: (typeof fieldTypes)[keyof Selection]): Result<JsonObject, string> {
  const fields: Record<string, unknown> = {}
  for (const [field, type] of Object.entries(known)) {
    const value = entry.fields[field] ?? ""
    if (value === "") continue
    if (!types[type](value)) return err(`${field} must be a ${type}`)
    if (value === false || (typeof value === "object" && Object.keys(value).length === 0)) continue
    fields[field] = type === "path" ? path.resolve(entry.directory, asString(value)) : value
  }
  const error = findCombinationError(fields)
  return error === undefined ? ok(fields) : err(error)
}

function findCombinationError(fields: JsonObject): string | undefined {
  const conflict = conflicts.find((pair) => pair.every((field) => field in fields))
  if (conflict !== undefined) return `${conflict.join(" and ")} cannot both be set`
  if (hasPem(fields, "client-certificate") && !hasPem(fields, "client-key"))
    return "client-certificate needs client-key"
  const detail = Object.keys(fields).find((field) => field.startsWith("as-"))
  if (detail !== undefined && !("as" in fields)) return `${detail} needs the field "as"`
  const provider = asString(getObjectAt(fields, "auth-provider")["name"])
  if ("auth-provider" in fields && provider !== "oidc")
    return `auth-provider "${provider}" is not supported, as in kubectl since 1.26. Use a credential plugin (exec)`
  return undefined
}

const hasPem = (fields: JsonObject, field: string): boolean => field in fields || `${field}-data` in fields

/** Returns true if the user has a token, a password or a certificate. kubectl then runs no credential plugin. */
export const hasStaticCredentials = ({ fields }: Entry): boolean =>
  ["token", "tokenFile", "username"].some((field) => field in fields) || hasPem(fields, "client-certificate")
