import { type HttpHandler, textResponse } from "./serve.ts"

/** Serves `/healthz`, which always succeeds, and `/readyz`, which fails while `notReady` returns a reason. */
export const createHealthHandler =
  (
    notReady: () => string | undefined | Promise<string | undefined>,
    readyText: () => string = () => "ok",
  ): HttpHandler =>
  async ({ path }) => {
    if (path === "/healthz") return textResponse("ok")
    if (path !== "/readyz") return undefined
    const reason = await notReady()
    return reason === undefined ? textResponse(readyText()) : textResponse(`not ready: ${reason}`, 503)
  }
