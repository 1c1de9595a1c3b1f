import { spawn } from "node:child_process"
import { createInterface } from "node:readline"
import type { TestLab } from "../../../lab/lab.ts"

/** Sends ten requests a second on each connection. For each line of input, it prints who answers the next ones. */
const program = `
const connections = process.argv.slice(1).map((host) => {
  const socket = require("node:net").connect(80, host)
  const connection = { waiting: [], isBroken: false }
  const settle = (result) => connection.waiting.splice(0).forEach((resolve) => resolve(result))
  socket.on("error", () => undefined).on("close", () => ((connection.isBroken = true), settle("broken")))
  socket.on("data", (data) => settle(/(\\S+) answers at/.exec(data)?.[1]))
  setInterval(() => connection.isBroken || socket.write("GET / HTTP/1.1\\r\\nHost: lab\\r\\n\\r\\n"), 100)
  return connection
})
const next = (each) => (each.isBroken ? "broken" : new Promise((resolve) => each.waiting.push(resolve)))
process.stdin.on("end", () => process.exit()).on("data", async () => {
  await new Promise((resolve) => setTimeout(resolve, 500))
  console.log(JSON.stringify(await Promise.all(connections.map(next))))
})`

/** Opens one connection from the lab's client to each address, and keeps it busy. A broken one is not opened again. */
export async function holdConnections({ layout }: TestLab, ips: readonly string[]) {
  const args = ["netns", "exec", layout.client.namespace, process.execPath, "-e", program, ...ips]
  const child = spawn("ip", args, { stdio: ["pipe", "pipe", "inherit"] })
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  /** Returns the node that answers on each connection half a second from now, or `broken`. */
  const check = async (): Promise<readonly string[]> => {
    child.stdin.write("\n")
    return JSON.parse(String((await lines.next()).value)) as string[]
  }
  await check()
  return { check, stop: () => void child.stdin.end() }
}
