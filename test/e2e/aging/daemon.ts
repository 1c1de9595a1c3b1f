import { spawn } from "node:child_process"
import fs from "node:fs"
import http from "node:http"
import net from "node:net"
import { json, text } from "node:stream/consumers"
import { ip, nodeAddress } from "../../support/bundled/network.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { addNamespace } from "../../support/add-namespace.ts"

/** The monotonic clock passes 2³² ms, or 49.7 days, this long after the start. */
export const wrapAfterMs = 60_000
export const kubeconfig = "/run/kubeconfig"

/** Runs a bundled daemon on a new host of the bridge `lan`. It ends with this process. */
export function startDaemon(name: string, host: number, [node = "", ...args]: readonly string[], logs: string) {
  addNamespace(name)
  ip([`link add ${name} up master lan type veth peer name eth0 netns ${name}`])
  ip(["link set lo up", `address add ${nodeAddress(host)}/16 dev eth0`, "link set eth0 up"], name)

  const [socketPath, heapSocket] = [`/run/${name}.sock`, `/run/${name}-heap.sock`]
  const command = [node, "--expose-gc", `--require=${import.meta.dirname}/preload.cjs`, ...args]
  const flags = [`--kubeconfig=${kubeconfig}`, `--namespace=${systemNamespace}`, `--debug-socket=${socketPath}`]
  // A full history drops a tenth of its entries at once, which would hide a leak.
  flags.push("--history-entries=500")
  const child = spawn("ip", ["netns", "exec", name, ...command, ...flags, "--debug-kill", "--exit-with-stdin"], {
    env: { PATH: process.env["PATH"], HEAP_SOCKET: heapSocket, UPTIME_MS: String(2 ** 32 - wrapAfterMs) },
    stdio: ["pipe", fs.openSync(`${logs}/${name}.log`, "w"), "inherit"],
  })

  const request = (path: string, method = "GET") =>
    new Promise<string>((resolve, reject) => {
      const options = { socketPath, path, method, agent: false }
      http
        .request(options, (response) => resolve(text(response)))
        .on("error", reject)
        .end()
    })

  return {
    name,
    request,
    /** Returns the live bytes by thread. */
    readHeaps: () => json(net.connect(heapSocket)) as Promise<Record<string, number>>,
    readAnonymousMib: () =>
      Number(/RssAnon:\s*(\d+)/.exec(fs.readFileSync(`/proc/${child.pid}/status`, "utf8"))?.[1]) / 1024,
  }
}
