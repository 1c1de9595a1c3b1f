import { type HttpHandler, textResponse } from "./serve.ts"

/** Serves `/healthz`, which always succeeds, and `/readyz`, which fails while `getNotReadyReason` returns a reason. */
export const createHealthHandler =
  (
    getNotReadyReason: () => string | undefined | Promise<string | undefined>,
    getReadyText: () => string = () => "ok",
  ): HttpHandler =>
  async ({ path }) => {
    if (path === "/healthz") return textResponse("ok")
    if (path !== "/readyz") return undefined
    const reason = await getNotReadyReason()
    return reason === undefined ? textResponse(getReadyText()) : textResponse(`not ready: ${reason}`, 503)
  }
