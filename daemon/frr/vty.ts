import { connect } from "node:net"
import path from "node:path"
import { err, ok, type Result } from "../../common/result.ts"

const timeoutMs = 5_000
/** The size limit of a response from FRR. The output for a thousand neighbors takes about 5 MB. */
const maxResponseBytes = 64 * 1024 * 1024

export type FrrDaemon = "watchfrr" | "zebra" | "bgpd" | "bfdd" | "staticd"

/**
 * Runs a command on an FRR daemon's VTY socket, without `vtysh`. A command ends with one NUL byte. The response ends
 * with three NUL bytes and a status byte, where 0 is success.
 */
export function queryFrr(directory: string, daemon: FrrDaemon, command: string): Promise<Result<string, string>> {
  const socketPath = path.join(directory, `${daemon}.vty`)
  // FRR's bfdd accepts commands only in privileged mode, so `enable` is sent first.
  const commands = ["enable", command]
  return new Promise((resolve) => {
    const socket = connect(socketPath)
    let parts: Buffer[] = []
    let length = 0
    const end = (result: Result<string, string>): void => {
      socket.destroy()
      resolve(result)
    }
    const sendNext = () => socket.write(`${commands.shift()}\0`)

    socket.setTimeout(timeoutMs, () => end(err(`FRR's ${daemon} does not answer on ${socketPath}`)))
    socket.on("error", ({ message }) => end(err(message)))
    socket.on("close", () => end(err(`FRR's ${daemon} closed the connection to ${socketPath}`)))

    socket.on("data", (data: Buffer) => {
      parts.push(data)
      length += data.length
      if (length > maxResponseBytes) return end(err(`the response of ${socketPath} exceeds ${maxResponseBytes} octets`))

      const tail = Buffer.concat(parts.slice(-4)).subarray(-4)
      if (tail.length < 4 || tail.readUIntBE(0, 3) !== 0) return
      const text = Buffer.concat(parts).subarray(0, -4).toString()
      // FRR's command status 1 is a warning, for example that there are no neighbors. It is not an error.
      if (tail[3] !== 0 && tail[3] !== 1) return end(err(text.trim()))
      if (commands.length === 0) return end(ok(text))
      parts = []
      sendNext()
    })

    sendNext()
  })
}
