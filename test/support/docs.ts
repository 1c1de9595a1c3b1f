import fs from "node:fs"
import { release } from "../../common/release.ts"

/** A fenced code block of a Markdown page. */
export interface Block {
  readonly language: string
  readonly text: string
}

/** Replaces the release's chart by the checkout's, because the tests run before a release exists. */
export const withLocalChart = (text: string): string => text.replaceAll(` ${release.chart} `, " deploy/chart ")

/** Returns the code blocks of a page, in order, with the checkout's chart. `page` is relative to `docs/`. */
export function readBlocks(page: string): readonly Block[] {
  const markdown = fs.readFileSync(new URL(`../../docs/${page}`, import.meta.url), "utf8")
  return [...markdown.matchAll(/^```(\w*)\n([^]*?)^```$/gm)].map(([, language = "", text = ""]) => ({
    language,
    text: withLocalChart(text),
  }))
}
