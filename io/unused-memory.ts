import fs from "node:fs"
import { setFlagsFromString } from "node:v8"
import { adviseMemory, mallocTrim } from "./system-calls.ts"

const everyMs = 30_000
/** The delay before V8 is told to keep its heaps small. By then the threads of the daemon have started. */
const startedMs = 10_000

// From asm-generic/mman-common.h.
const MADV_DONTNEED = 4
const MADV_COLD = 20

/**
 * Returns unused memory to the system every 30 seconds: the free memory of the C library, and the pages of Node's executable.
 * The latter lowers the working set by 8 to 10 MiB if those pages are charged to this Pod (docs/sizing.md).
 *
 * It also makes V8 keep its heaps small. That flag is set after the start, because it invalidates Node's code cache.
 */
export function startReleasingUnusedMemory(): void {
  setTimeout(() => setFlagsFromString("--optimize-for-size"), startedMs).unref()
  if (process.platform !== "linux") return
  const pages = listMappedPages(process.execPath)
  setInterval(() => {
    mallocTrim(0)
    release(pages)
  }, everyMs).unref()
}

interface Pages {
  readonly address: bigint
  readonly length: number
}

/** Returns the unmodified read-only mappings of a file. */
function listMappedPages(file: string): readonly Pages[] {
  const mappings = fs.readFileSync("/proc/self/smaps", "utf8").split(/^(?=[\da-f]+-[\da-f]+ )/m)
  return mappings.flatMap((text) => {
    const [, from = "", to = ""] = /^([\da-f]+)-([\da-f]+) r-/.exec(text) ?? []
    const [head = ""] = text.split("\n", 1)
    if (from === "" || !head.endsWith(` ${file}`) || !/^Anonymous: +0 kB$/m.test(text)) return []
    const address = BigInt(`0x${from}`)
    return [{ address, length: Number(BigInt(`0x${to}`) - address) }]
  })
}

/** Unmaps memory pages from this process. The kernel maps them again on access, and reclaims them first under memory pressure. */
function release(pages: readonly Pages[]): void {
  for (const { address, length } of pages) {
    adviseMemory(address, length, MADV_COLD)
    adviseMemory(address, length, MADV_DONTNEED)
  }
}
