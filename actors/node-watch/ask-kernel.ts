import type { Network } from "../../supervision/environment.ts"

export interface KernelAt {
  readonly address: string
  readonly port: number
  readonly timeoutMs: number
}

/** Asks a node by TCP whether it is there. `answers` is called if its kernel takes or refuses the connection. */
export function askKernel(network: Network, at: KernelAt, answers: () => void): void {
  const connection = network.connectTcp(at, {
    opened() {
      answers()
      connection.destroy()
    },
    data: () => undefined,
    closed(error) {
      if (error?.code === "ECONNREFUSED") answers()
    },
  })
}
