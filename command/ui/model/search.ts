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
