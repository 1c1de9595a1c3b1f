import { scrape as scrapeBytes } from "../../daemon/metrics/prometheus-text.ts"

export const scrape = async (...parameters: Parameters<typeof scrapeBytes>) => String(await scrapeBytes(...parameters))
