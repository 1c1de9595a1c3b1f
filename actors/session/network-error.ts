import type { NetworkError } from "../../supervision/environment.ts"

/** As `strerror` has them. They replace Node's text, which is for these codes `connect ECONNREFUSED 192.0.2.1:179`. */
const words: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: "connection reset by peer",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network is unreachable",
}

/** In words, with the code by which one can search for it. */
export function describeNetworkError({ code, message }: NetworkError): string {
  const text = message.includes(code) ? (words[code] ?? message) : message
  return text.includes(code) ? text : `${text} (${code})`
}
