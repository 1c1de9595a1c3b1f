import { UserError } from "../../common/user-error.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"

/**
 * Parses `--api-server-address`. Returns undefined if it is empty.
 * @throws {UserError} if it is no address.
 */
export function parseApiIp(text: string): Ip | undefined {
  const ip = parseIp(text)
  if (ip === undefined && text !== "")
    throw new UserError(`--api-server-address must be an IP address such as 192.0.2.100, not ${JSON.stringify(text)}`)
  return ip
}
