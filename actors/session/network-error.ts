import type { NetworkError } from "../../common/host-network.ts"

/** Readable texts for error codes. A Node.js error message only repeats the code: `connect ECONNREFUSED 192.0.2.1:179`. */
const errorTexts: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: "connection reset by peer",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network is unreachable",
}

/** Formats an error with its code: `connection refused (ECONNREFUSED)`. */
export function describeNetworkError({ code, message }: NetworkError): string {
  const text = message.includes(code) ? (errorTexts[code] ?? message) : message
  return text.includes(code) ? text : `${text} (${code})`
}
