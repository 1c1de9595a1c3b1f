import fs from "node:fs"

/** A fenced code block of a Markdown page. */
export interface Block {
  readonly language: string
  readonly text: string
}

/** Returns the code blocks of a page, in order. `page` is relative to `docs/`. */
export function readBlocks(page: string): readonly Block[] {
  const markdown = fs.readFileSync(new URL(`../../docs/${page}`, import.meta.url), "utf8")
  return [...markdown.matchAll(/^```(\w*)\n([^]*?)^```$/gm)].map(([, language = "", text = ""]) => ({ language, text }))
}
