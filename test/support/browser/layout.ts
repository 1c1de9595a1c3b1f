import type { Page } from "playwright-core"

/** Lists the words and times within `selector` that break across lines, stick out of their card, or are cut off. */
export async function findDamagedWords(page: Page, selector: string): Promise<readonly string[]> {
  await page.locator(selector).first().waitFor()
  return page.locator(selector).evaluateAll((roots) => {
    const damaged = new Set<string>()
    for (const root of roots) {
      const texts = document.createTreeWalker(root, NodeFilter.SHOW_TEXT)
      for (let text = texts.nextNode(); text !== null; text = texts.nextNode()) {
        const box = text.parentElement?.closest(".card, .cells > *, .details, .node-row > *, .row > *")
        const { right = Infinity, bottom = Infinity } = box?.getBoundingClientRect() ?? {}
        const isScrolled = box?.matches(".card, .details") === true
        for (const { 0: word, index } of text.textContent?.matchAll(/\b\d\d:\d\d:\d\d\b|\w+/g) ?? []) {
          const range = new Range()
          range.setStart(text, index)
          range.setEnd(text, index + word.length)
          const lines = Array.from(range.getClientRects())
          if (new Set(lines.map(({ top }) => top)).size > 1) damaged.add(`${word} breaks`)
          if (lines.some((line) => line.right > right + 1 || (!isScrolled && line.top >= bottom - 4)))
            damaged.add(`${word} overflows`)
        }
      }
    }
    return [...damaged]
  })
}
