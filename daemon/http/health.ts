import { type HttpHandler, text } from "./serve.ts"

/** Serves `/healthz`, which always succeeds, and `/readyz`, which fails while `notReady` returns a reason. */
export const healthHandler =
  (
    notReady: () => string | undefined | Promise<string | undefined>,
    readyText: () => string = () => "ok",
  ): HttpHandler =>
  async ({ path }) => {
    if (path === "/healthz") return text("ok")
    if (path !== "/readyz") return undefined
    const reason = await notReady()
    return reason === undefined ? text(readyText()) : text(`not ready: ${reason}`, 503)
  }
