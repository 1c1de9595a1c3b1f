import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from "node:child_process"
import fs from "node:fs"
import type { LabObject } from "../../../lab/kube.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { apiAddress, nodeAddress } from "./network.ts"

export const [nodeAsn, routerAsn] = [64_512, 64_600]

/** The detection time stays at 0.9 s, so that a busy machine ends no session. */
const getMultiplier = (bfdMs = 300) => Math.ceil(900 / bfdMs)

/** Starts a program that ends with this process. */
export function startProgram(program: string, ...args: readonly string[]): ChildProcessWithoutNullStreams {
  const child = spawn(program, args)
  child.stderr.resume()
  process.setMaxListeners(0).once("exit", () => child.kill("SIGKILL"))
  return child
}

/** Starts BIRD on the bridge. Returns a function that counts its BFD sessions that are up, and its routes. */
export function startRouter(nodes: readonly number[], bfdMs?: number): () => { bfd: number; routes: number } {
  const sessions = nodes.map(
    (
      node,
    ) => `protocol bgp { local as ${routerAsn}; neighbor ${nodeAddress(node)} as ${nodeAsn}; passive; bfd ${bfdMs ? "on" : "off"};
  error wait time 0, 0; ipv4 { import all; export none; }; }`,
  )
  const bfd = `protocol bfd { interface "lan" { interval ${bfdMs ?? 300} ms; multiplier ${getMultiplier(bfdMs)}; }; }`
  fs.writeFileSync("/run/bird.conf", [`router id ${apiAddress};`, "protocol device {}", bfd, ...sessions].join("\n"))
  startProgram("bird", "-f", "-c", "/run/bird.conf", "-s", "/run/bird.ctl", "-P", "/run/bird.pid")
  const show = (what: string) => execFileSync("birdc", ["-s", "/run/bird.ctl", `show ${what}`], { encoding: "utf8" })
  return () => ({
    bfd: show("bfd sessions").match(/ Up /g)?.length ?? 0,
    routes: Number(/^(\d+) of/m.exec(show("route count"))?.[1]),
  })
}

export function signalRouter(signal: NodeJS.Signals): void {
  process.kill(Number.parseInt(fs.readFileSync("/run/bird.pid", "utf8"), 10), signal)
}

/** Returns the resources that make each speaker advertise all Services to the router, with BFD if `bfdMs` is given. */
export function buildPeering(bfdMs?: number): LabObject[] {
  const metadata = { name: "router", namespace: systemNamespace }
  const profile = { receiveInterval: bfdMs, transmitInterval: bfdMs, detectMultiplier: getMultiplier(bfdMs) }
  const peer = {
    myASN: nodeAsn,
    peerASN: routerAsn,
    peerAddress: apiAddress,
    ...(bfdMs && { bfdProfile: metadata.name }),
  }
  return [
    ...(bfdMs ? [{ apiVersion: "metallb.io/v1beta1", kind: "BFDProfile", metadata, spec: profile }] : []),
    { apiVersion: "metallb.io/v1beta1", kind: "BGPAdvertisement", metadata, spec: {} },
    { apiVersion: "metallb.io/v1beta2", kind: "BGPPeer", metadata, spec: peer },
  ]
}
