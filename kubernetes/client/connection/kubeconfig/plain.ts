import { readFileSync } from "node:fs"
import { asString, type JsonObject } from "../../../../common/json.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import type { Credentials } from "../http.ts"
import type { Selection } from "./files.ts"

const plainFields = ["client-certificate", "client-certificate-data", "client-key", "client-key-data", "token"]

/** Returns true if the user has only a token or a certificate. Those need no Kubernetes client library, which is slow to load. */
export const isPlain = ({ user }: Selection): boolean =>
  Object.keys(user.fields).every((field) => plainFields.includes(field))

/** @throws {Error} if a file cannot be read. */
export function readPlainCredentials({ cluster, user }: Selection): Credentials {
  const token = asString(user.fields["token"])
  return {
    headers: token === "" ? {} : { Authorization: `Bearer ${token}` },
    tls: omitUndefined({
      ca: readPem(cluster.fields, "certificate-authority"),
      cert: readPem(user.fields, "client-certificate"),
      key: readPem(user.fields, "client-key"),
      rejectUnauthorized: "insecure-skip-tls-verify" in cluster.fields ? false : undefined,
      servername: asString(cluster.fields["tls-server-name"]) || undefined,
    }),
  }
}

function readPem(fields: JsonObject, field: string): Buffer | undefined {
  if (field in fields) return readFileSync(asString(fields[field]))
  return `${field}-data` in fields ? Buffer.from(asString(fields[`${field}-data`]), "base64") : undefined
}
