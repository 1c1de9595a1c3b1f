import { timingSafeEqual } from "node:crypto"
import { type HandlerResponse, type RequestHead, textResponse } from "../../../daemon/http/serve.ts"

/**
 * Checks a request to the dashboard. Returns an error response if the Host header is wrong (DNS rebinding), if the Origin is
 * another site, or if an API request lacks the access token. Returns undefined if the request is allowed.
 */
export function authorizeRequest(
  { path, header }: RequestHead,
  port: number,
  token: string,
): HandlerResponse | undefined {
  const host = header("host")
  // Browsers omit port 80 from the Host header.
  const isOwn = (name: string) => host === `${name}:${port}` || (port === 80 && host === name)
  if (!["127.0.0.1", "localhost"].some(isOwn))
    return textResponse(`the dashboard does not accept this host name or port. Use http://127.0.0.1:${port}`, 403)
  const origin = header("origin")
  if (origin !== "" && origin !== `http://${host}`) return textResponse("cross-origin requests are not allowed", 403)
  // The dashboard's static files contain no cluster data, so they are served without the access token.
  if (!path.startsWith("/api/")) return undefined
  return isToken(header("authorization"), token) ? undefined : textResponse("the token is missing or invalid", 401)
}

function isToken(authorization: string, token: string): boolean {
  const actual = Buffer.from(authorization)
  const wanted = Buffer.from(`Bearer ${token}`)
  return actual.length === wanted.length && timingSafeEqual(actual, wanted)
}
