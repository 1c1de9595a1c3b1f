import fs from "node:fs"
import { setFlagsFromString } from "node:v8"
import { adviseMemory, trimMemory } from "./system-calls.ts"

const everyMs = 30_000
/** By then the threads that every daemon has are there. */
const startedMs = 10_000

// asm-generic/mman-common.h
const MADV_DONTNEED = 4
const MADV_COLD = 20

/**
 * Gives back to the system every half minute what this process does not use:
 *
 * - Free memory, which the C library would keep. After the start of a speaker this is some 10 MB or more.
 * - Pages of Node's own file. A start reads most of them, and later work a few.
 *
 * It takes about a millisecond. V8 is told to keep its heaps small, too: with 1,000 Services a speaker takes a third less. V8 is
 * told so after the start, since it then rejects the compiled code that Node brings for its own modules, and each new thread
 * compiles them anew.
 */
export function returnUnusedMemory(): void {
  setTimeout(() => setFlagsFromString("--optimize-for-size"), startedMs).unref()
  if (process.platform !== "linux") return
  const pages = pagesOf(process.execPath)
  setInterval(() => {
    trimMemory(0)
    release(pages)
  }, everyMs).unref()
}

interface Pages {
  readonly address: bigint
  readonly length: number
}

/** Where the file is in memory and nothing was written to it, so that the file has the same octets. */
function pagesOf(file: string): readonly Pages[] {
  const mappings = fs.readFileSync("/proc/self/smaps", "utf8").split(/^(?=[\da-f]+-[\da-f]+ )/m)
  return mappings.flatMap((text) => {
    const [, from = "", to = ""] = /^([\da-f]+)-([\da-f]+) r-/.exec(text) ?? []
    const [head = ""] = text.split("\n", 1)
    if (from === "" || !head.endsWith(` ${file}`) || !/^Anonymous: +0 kB$/m.test(text)) return []
    const address = BigInt(`0x${from}`)
    return [{ address, length: Number(BigInt(`0x${to}`) - address) }]
  })
}

/** The kernel maps a page again when it is read. Until then the page is the first to go if the node is short of memory. */
function release(pages: readonly Pages[]): void {
  for (const { address, length } of pages) {
    adviseMemory(address, length, MADV_COLD)
    adviseMemory(address, length, MADV_DONTNEED)
  }
}
