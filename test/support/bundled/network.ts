import { execFileSync } from "node:child_process"

/** The first Service address, which is in the API server's certificate. The bridge has it. */
export const apiAddress = "10.96.0.1"
export const nodeAddress = (index: number): string => `10.96.${1 + (index >> 7)}.${1 + (index & 127)}`
/** From the range for benchmarks (RFC 2544). */
export const serviceAddress = (index: number): string => `198.18.${index >> 7}.${1 + (index & 127)}`

/** Runs commands of iproute2, in a named network namespace if there is one. */
export function ip(commands: readonly string[], netns?: string): void {
  execFileSync("ip", [...(netns === undefined ? [] : ["-n", netns]), "-batch", "-"], { input: commands.join("\n") })
}
