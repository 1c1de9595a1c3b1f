import net from "node:net"

/** A client for BIRD's control socket. It runs one command at a time, each in a fraction of a millisecond. */
export class BirdControl {
  readonly #socket: net.Socket
  #text = ""
  #answered: ((text: string) => void) | undefined

  private constructor(socket: net.Socket) {
    this.#socket = socket
    socket.setEncoding("utf8")
    socket.on("data", (text: string) => {
      this.#text += text
      // The last line of a reply has a space after its code, and the others have a dash.
      if (!/(^|\n)\d{4} [^\n]*\n$/.test(this.#text)) return
      const whole = this.#text
      this.#text = ""
      this.#answered?.(whole)
    })
  }

  static async open(path: string): Promise<BirdControl> {
    const socket = net.connect(path)
    const control = new BirdControl(socket)
    await new Promise((resolve, reject) => {
      control.#answered = resolve
      socket.once("error", reject)
    })
    return control
  }

  query(command: string): Promise<string> {
    return new Promise((resolve) => {
      this.#answered = resolve
      this.#socket.write(`${command}\n`)
    })
  }

  async routes(): Promise<number> {
    return Number(/(\d+) of \d+ routes/.exec(await this.query("show route count"))?.[1] ?? 0)
  }

  /** Returns the number of routes that the protocol has imported. BIRD reads it from a counter instead of scanning its table. */
  async imported(protocol: string): Promise<number> {
    return Number(/Routes: +(\d+) imported/.exec(await this.query(`show protocols all ${protocol}`))?.[1] ?? 0)
  }

  close(): void {
    this.#socket.destroy()
  }
}
