import { connect } from "node:net"
import path from "node:path"
import { err, ok, type Result } from "../../common/result.ts"

const answerWithinMs = 5_000
/** A thousand neighbours are some 5 MB. */
const longestAnswer = 64 * 1024 * 1024

export type FrrDaemon = "watchfrr" | "zebra" | "bgpd" | "bfdd" | "staticd"

/**
 * Asks a daemon of FRR over its socket, as `vtysh` does: a command ends with a zero octet, an answer with three and the
 * result, where 0 is success. So nobody needs `vtysh` in the speaker's container.
 */
export function askFrr(directory: string, daemon: FrrDaemon, command: string): Promise<Result<string, string>> {
  const at = path.join(directory, `${daemon}.vty`)
  // bfdd answers nothing before the first of them.
  const commands = ["enable", command]
  return new Promise((resolve) => {
    const socket = connect(at)
    let parts: Buffer[] = []
    let length = 0
    const end = (result: Result<string, string>): void => {
      socket.destroy()
      resolve(result)
    }
    const sendNext = () => socket.write(`${commands.shift()}\0`)
    socket.setTimeout(answerWithinMs, () => end(err(`${at} does not answer`)))
    socket.on("error", ({ message }) => end(err(message)))
    socket.on("close", () => end(err(`${at} has closed the connection`)))
    socket.on("data", (data) => {
      parts.push(data)
      length += data.length
      if (length > longestAnswer) return end(err(`${at} answers with more than ${longestAnswer} octets`))
      const tail = Buffer.concat(parts.slice(-4)).subarray(-4)
      if (tail.length < 4 || tail.readUIntBE(0, 3) !== 0) return
      const text = Buffer.concat(parts).subarray(0, -4).toString()
      // A question about nothing, such as the neighbours of an FRR without any, is a warning.
      if (tail[3] !== 0 && tail[3] !== 1) return end(err(text.trim()))
      if (commands.length === 0) return end(ok(text))
      parts = []
      sendNext()
    })
    sendNext()
  })
}
