import type { Readable } from "node:stream"

/**
 * Returns the next text that a program writes to this stream.
 * @param name The program's name, for the error.
 * @throws {Error} if the program ends first, for example because its port is in use.
 */
export function nextOutput(stream: Readable, name: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Error(`${name} ended without the expected output`))
    if (stream.closed) return fail()
    stream.once("close", fail).once("data", (data) => {
      stream.off("close", fail)
      resolve(String(data))
    })
  })
}
