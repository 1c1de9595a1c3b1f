import { timingSafeEqual } from "node:crypto"
import { type HandlerResponse, type RequestHead, text } from "../../daemon/http/serve.ts"

/**
 * Lets in whoever has the token of the first address. Other pages in the same browser do not have it, and cannot make the
 * browser send it. A page whose host name was made to lead here (DNS rebinding) is refused by its name.
 */
export function refusal({ path, header }: RequestHead, port: number, token: string): HandlerResponse | undefined {
  const host = header("host")
  // Browsers do not say the port that every http:// address has.
  const isOurs = (name: string) => host === `${name}:${port}` || (port === 80 && host === name)
  if (!["127.0.0.1", "localhost"].some(isOurs)) return text("open this page as http://127.0.0.1", 403)
  const origin = header("origin")
  if (origin !== "" && origin !== `http://${host}`) return text("another page may not ask here", 403)
  // The page itself says nothing of the cluster.
  if (!path.startsWith("/api/")) return undefined
  return isToken(header("authorization"), token) ? undefined : text("the token is missing or an older one", 401)
}

function isToken(authorization: string, token: string): boolean {
  const [given, wanted] = [Buffer.from(authorization), Buffer.from(`Bearer ${token}`)]
  return given.length === wanted.length && timingSafeEqual(given, wanted)
}
