import dgram from "node:dgram"
import { isIPv4, isIPv6 } from "node:net"
import type { IpAndPort, NetworkError } from "../common/host-network.ts"
import type { SocketApi, BoundUdpSocket } from "./environment.ts"
import { err, ok } from "../common/result.ts"

/** Opens a UDP socket. On `::` it also receives IPv4 and reports those peers with their IPv4 address. */
export const openUdp: SocketApi["openUdp"] = (bindAddress, callbacks) =>
  new Promise((resolve) => {
    const validationError = validateEndpoint(bindAddress)
    if (validationError !== undefined) return resolve(err(validationError))

    const version = isIPv6(withoutZone(bindAddress.address)) ? 6 : 4
    const socket = dgram.createSocket({ type: version === 6 ? "udp6" : "udp4", lookup: lookUpLiteral })
    let isOpen = false
    let isClosed = false
    const close = () => {
      if (isClosed) return
      isClosed = true
      socket.close()
    }

    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (isClosed) return
      if (isOpen) return callbacks.error(toNetworkError(error))
      close()
      resolve(err(toNetworkError(error)))
    })
    socket.on("message", (bytes, from) => {
      if (!isClosed) callbacks.datagram(bytes, { address: unmapIpv4(from.address), port: from.port })
    })

    const onListening = () => {
      isOpen = true
      if (bindAddress.ttl !== undefined) socket.setTTL(bindAddress.ttl)
      const local = socket.address()
      const port: BoundUdpSocket = {
        local: { address: local.address, port: local.port },
        send(bytes, to) {
          if (isClosed) return
          const validationError = validateEndpoint(to)
          if (validationError !== undefined) return queueMicrotask(() => callbacks.error(validationError))
          const address = version === 6 && isIPv4(to.address) ? `::ffff:${to.address}` : to.address
          try {
            // Copy the bytes, because the send is asynchronous and the caller may reuse its buffer.
            socket.send(Buffer.from(bytes), to.port, address, (error) => {
              if (error !== null && !isClosed) callbacks.error(toNetworkError(error))
            })
          } catch (error) {
            queueMicrotask(() => callbacks.error(toNetworkError(error)))
          }
        },
        close,
      }
      resolve(ok(port))
    }

    try {
      socket.bind({ port: bindAddress.port, address: bindAddress.address }, onListening)
    } catch (error) {
      close()
      resolve(err(toNetworkError(error)))
    }
  })

/** Replaces the socket's DNS lookup. It accepts only IP addresses and answers synchronously, so datagrams are sent in order. */
function lookUpLiteral(
  address: string,
  _options: unknown,
  callback: (error: NodeJS.ErrnoException | null, address: string, family: number) => void,
): void {
  if (isIPv4(address)) return callback(null, address, 4)
  if (isIPv6(withoutZone(address))) return callback(null, address, 6)
  callback(Object.assign(new Error(`${address} is not an IP address`), { code: "EINVAL" }), "", 0)
}

/**
 * Returns an error if the IP address or port is invalid. Without this check, Node would look up a host name in DNS, and would
 * silently change some out-of-range ports.
 */
export function validateEndpoint({ address, port }: IpAndPort): NetworkError | undefined {
  if (!isIPv4(address) && !isIPv6(withoutZone(address)))
    return { code: "EINVAL", message: `${address} is not an IP address` }
  if (Number.isInteger(port) && port >= 0 && port <= 65_535) return undefined
  return { code: "EINVAL", message: `${port} is not a port` }
}

/** Removes the `%interface` of a link-local address. Node's `isIPv6` refuses names that Linux allows, such as `br_data`. */
export const withoutZone = (address: string): string => address.split("%")[0] ?? address

function unmapIpv4(address: string): string {
  return address.startsWith("::ffff:") && isIPv4(address.slice(7)) ? address.slice(7) : address
}

export function toNetworkError(error: unknown): NetworkError {
  if (!(error instanceof Error)) return { code: "EIO", message: String(error) }
  const { code } = error as NodeJS.ErrnoException
  return { code: code ?? "EIO", message: error.message }
}

export function toIpAndPort(address: string | undefined, port: number | undefined): IpAndPort | undefined {
  return address === undefined || port === undefined ? undefined : { address: unmapIpv4(address), port }
}
