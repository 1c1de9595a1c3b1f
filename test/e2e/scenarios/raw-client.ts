import { readFileSync } from "node:fs"
import http from "node:http"
import https from "node:https"
import path from "node:path"
import { type JsonObject, asArray, getObjectAt, asString } from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"

export interface RawResponse {
  readonly status: number
  readonly contentType: string
  readonly warnings: string
  /** The parsed body if it is JSON, and otherwise the text. */
  readonly body: unknown
}

/** An HTTP request, sent without a client library. */
export interface RawRequest {
  readonly method: string
  readonly path: string
  readonly body?: unknown
  readonly contentType?: string
  readonly accept?: string
}

/** Sends a request to one of the two servers under comparison. */
export type RawClient = (request: RawRequest) => Promise<RawResponse>

/** Creates a client from a generated kubeconfig, which has a CA file and a token. */
export function rawClientOf(kubeconfig: string): RawClient {
  const config = JSON.parse(readFileSync(kubeconfig, "utf8")) as JsonObject
  const cluster = getObjectAt(asArray(config["clusters"])[0], "cluster")
  const token = asString(getObjectAt(asArray(config["users"])[0], "user")["token"])
  const authority = asString(cluster["certificate-authority"])
  const server = asString(cluster["server"])
  const ca = authority === "" ? undefined : readFileSync(path.join(path.dirname(kubeconfig), authority))

  return ({ method, path: at, body, contentType = "application/json", accept = "application/json" }) =>
    new Promise((resolve, reject) => {
      const headers = {
        accept,
        "user-agent": "curl/8.0",
        ...(token === "" ? {} : { authorization: `Bearer ${token}` }),
        ...(body === undefined ? {} : { "content-type": contentType }),
      }

      const send = server.startsWith("https:") ? https.request : http.request
      const request = send(`${server}${at}`, omitUndefined({ method, headers, ca }), (response) => {
        let text = ""
        response.setEncoding("utf8")
        response.on("data", (chunk: string) => {
          text += chunk
        })
        response.on("end", () => {
          const type = response.headers["content-type"] ?? ""
          resolve({
            status: response.statusCode ?? 0,
            contentType: type,
            warnings: response.headers.warning ?? "",
            body: type.includes("json") ? (JSON.parse(text) as unknown) : text,
          })
        })
      })
      request.on("error", reject)
      request.end(body === undefined ? undefined : typeof body === "string" ? body : JSON.stringify(body))
    })
}
