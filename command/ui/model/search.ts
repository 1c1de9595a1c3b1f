/* The words of the page's search. The server filters the events by them, and the browser the Services. */

/** The search term for what has a problem. */
export const problemSearchTerm = "is:problem"

/** One word of a search. With `port`, `text` is a whole address. */
export interface SearchWord {
  readonly text: string
  readonly port?: string
}

/** Gives an IPv6 address its canonical form, in which the Services have theirs. */
const toCanonical = (word: string): string =>
  word.replace(/^\[?([\da-f]*:[\da-f]*:[\da-f:]*)/, (whole, ip: string) =>
    whole.replace(ip, URL.parse(`http://[${ip}]`)?.hostname.slice(1, -1) ?? ip),
  )

/** Splits a search into words. It takes kubectl's `svc/web` and `node/a`, `192.0.2.1:443` and `[2001:db8::1]:443`. */
export const parseSearch = (search: string): readonly SearchWord[] =>
  search
    .toLowerCase()
    .split(/\s+/)
    .map((word) => toCanonical(word.replace(/^(?:svc|services?|nodes?)\//, "")))
    .filter(Boolean)
    .map((word) => {
      const [, ipv4, ipv6, port] = /^(?:([\d.]+)|\[(.+)\]):(\d+)$/.exec(word) ?? []
      return port === undefined ? { text: word } : { text: ipv4 ?? ipv6 ?? "", port }
    })

/** Returns the digits of an address in base 2. The page cannot load `protocols/`. */
function toBits(ip: string): string | undefined {
  const pad = (groups: readonly string[], base: number, width: number) =>
    groups.map((group) => Number.parseInt(group, base).toString(2).padStart(width, "0")).join("")
  const [head = "", tail = ""] = ip.split("::").map((half) => pad(half.split(":").filter(Boolean), 16, 16))
  if (ip.includes("::")) return head.padEnd(128 - tail.length, "0") + tail
  const bits = ip.includes(":") ? head : pad(ip.split("."), 10, 8)
  return bits.length === (ip.includes(":") ? 128 : 32) ? bits : undefined
}

/** Returns a test for the addresses and prefixes that overlap a word such as `192.0.2.0/28`, or undefined for any other word. */
export function createPrefixTest(word: string): ((item: string) => boolean) | undefined {
  const [, address = "", length] = /^([\d.]+|[\da-f]*:[\da-f:]+)\/(\d+)$/.exec(word) ?? []
  const wanted = toBits(address)
  if (wanted === undefined) return undefined
  return (item) => {
    const [ip = "", own = Infinity] = item.split("/")
    const bits = toBits(ip)
    return bits?.length === wanted.length && bits.startsWith(wanted.slice(0, Math.min(Number(length), Number(own))))
  }
}

/** Replaces a node's IP address with its name, which is all that Services and events know. */
export const nameNodes = (
  search: string,
  nodes: readonly { readonly name: string; readonly addresses: readonly string[] }[],
): string =>
  search.replace(
    /\S+/g,
    (word) => nodes.find(({ addresses }) => addresses.includes(toCanonical(word.toLowerCase())))?.name ?? word,
  )
