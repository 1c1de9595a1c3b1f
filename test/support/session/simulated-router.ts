import type { CancelFunction } from "../../../common/host-network.ts"
import { takeFrames } from "../../../protocols/bgp/framing.ts"
import { type NegotiatedBgpParameters, acceptOpen } from "../../../protocols/bgp/negotiation.ts"
import { buildOpenMessage, defaultCapabilityOffer } from "../../../protocols/bgp/open.ts"
import {
  decodeBgpMessage,
  encodeBgpMessage,
  type OutgoingMessage,
  type ReceivedBgpMessage,
} from "../../../protocols/bgp/packet.ts"
import { extractRoutes } from "../../../protocols/bgp/update.ts"
import type { Ip } from "../../../protocols/ip.ts"
import type { TcpConnection, TcpHandlers, Environment } from "../../../supervision/environment.ts"

/** A simulated router that accepts sessions, keeps their routes while they are up, and enforces its hold timer. */
export interface SimulatedRouter {
  /** Returns the routes of all established sessions. */
  routes(): string[]
  /** Protocol violations that the router detected. Must stay empty. */
  readonly protocolErrors: string[]
  sessions(): number
  /** Returns the number of UPDATEs that the current sessions have received. */
  updates(): number
  send(message: OutgoingMessage): void
}

export interface RouterIdentity {
  readonly asn: number
  readonly peerAsn: number
  readonly identifier: Ip
  readonly holdSeconds: number
}

export async function startRouter(
  environment: Environment,
  address: string,
  identity: RouterIdentity,
): Promise<SimulatedRouter> {
  const sessions = new Set<Session>()
  const protocolErrors: string[] = []
  const listener = await environment.network.listenTcp(
    { address, port: 179 },
    {
      connection(connection) {
        // One session per neighbor (RFC 4271 §6.8). An older one is half-open.
        for (const old of sessions) old.drop()
        const session = new Session(environment, connection, identity, protocolErrors, () => sessions.delete(session))
        sessions.add(session)
        return session.handlers
      },
      error: (error) => void protocolErrors.push(error.message),
    },
  )
  if (!listener.ok) throw new Error(listener.error.message)

  return {
    routes: () => [...sessions].flatMap(({ routes }) => [...routes]).sort(),
    protocolErrors,
    sessions: () => sessions.size,
    updates: () => [...sessions].reduce((sum, { updates }) => sum + updates, 0),
    send(message) {
      for (const session of sessions) session.send(message)
    },
  }
}

class Session {
  readonly routes = new Set<string>()
  updates = 0
  readonly #environment: Environment
  readonly #connection: TcpConnection
  readonly #identity: RouterIdentity
  readonly #protocolErrors: string[]
  readonly #over: () => void
  #rest: Uint8Array = new Uint8Array(0)
  #negotiated: NegotiatedBgpParameters | undefined
  #cancelHold: CancelFunction = () => {}
  #cancelBeat: CancelFunction = () => {}

  constructor(
    environment: Environment,
    connection: TcpConnection,
    identity: RouterIdentity,
    protocolErrors: string[],
    over: () => void,
  ) {
    this.#environment = environment
    this.#connection = connection
    this.#identity = identity
    this.#protocolErrors = protocolErrors
    this.#over = over
    this.#hold(10)
  }

  readonly handlers: TcpHandlers = {
    opened: () => {},
    data: (bytes) => {
      const frames = takeFrames(this.#rest, bytes)
      this.#rest = frames.rest
      for (const frame of frames.messages) {
        const message = decodeBgpMessage(frame, { fourOctet: true })
        if (message.ok) this.#receive(message.value)
        else this.#protocolErrors.push(message.error.reason)
      }
      if (frames.error !== undefined) this.#protocolErrors.push(frames.error.reason)
    },
    closed: () => this.drop(),
  }

  drop(): void {
    this.#cancelHold()
    this.#cancelBeat()
    this.routes.clear()
    this.#connection.destroy()
    this.#over()
  }

  #receive(message: ReceivedBgpMessage): void {
    if (this.#negotiated !== undefined && this.#negotiated.holdSeconds > 0) this.#hold(this.#negotiated.holdSeconds)
    switch (message.kind) {
      case "open":
        return this.#greet(message)
      case "update":
        this.updates++
        if (message.errors.length > 0) this.#protocolErrors.push(message.errors[0]?.reason ?? "")
        for (const { text } of extractRoutes(message).withdrawn) {
          if (!this.routes.delete(text)) this.#protocolErrors.push(`withdrawn, but never advertised: ${text}`)
        }
        for (const { text } of extractRoutes(message).announced) this.routes.add(text)
        return
      case "notification":
        return this.drop()
      case "keepalive":
      case "route-refresh":
    }
  }

  #greet(open: Parameters<typeof acceptOpen>[0]): void {
    const { asn, peerAsn, identifier, holdSeconds } = this.#identity
    const verdict = acceptOpen(open, { myASN: asn, peerASN: peerAsn, holdSeconds, identifier })
    if (!verdict.ok) return void this.#protocolErrors.push(verdict.error.reason)
    this.#negotiated = verdict.value
    this.send(buildOpenMessage(asn, holdSeconds, identifier, { ...defaultCapabilityOffer, routeRefresh: true }))
    this.#beat()
  }

  #beat(): void {
    this.send({ kind: "keepalive" })
    const seconds = this.#negotiated?.holdSeconds ?? 0
    if (seconds > 0) this.#cancelBeat = this.#environment.timers.after((seconds * 1000) / 3, () => this.#beat())
  }

  #hold(seconds: number): void {
    this.#cancelHold()
    this.#cancelHold = this.#environment.timers.after(seconds * 1000, () => {
      this.send({ kind: "notification", code: 4, subcode: 0, data: new Uint8Array(0) })
      this.drop()
    })
  }

  send(message: OutgoingMessage): void {
    this.#connection.send(encodeBgpMessage(message, { fourOctet: true }))
  }
}
