import { spawnSync } from "node:child_process"
import fs from "node:fs"
import { addService, applyConfiguration, waitForArpReply, waitForConvergence } from "../../../lab/actions.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest, troupe } from "../../support/lab/support.ts"

const live = labTest("tcpdump", "tshark")

live("capture records an ARP request and reply on the announcing node, and BGP messages with a peer", async (t) => {
  t.timeout(180_000)
  const lab = await startTestLab(createLabLayout(`capture-${process.pid}`, 2), { report: () => undefined })
  t.teardown(() => lab.stop())
  await applyConfiguration(lab)
  const ip = await addService(lab, "web")
  await waitForConvergence(lab)
  const leader = await waitForArpReply(lab, ip)
  const read = (file: string, filter: string): string =>
    spawnSync("tcpdump", ["-n", "-r", file, ...filter.split(" ")], { encoding: "utf8" }).stdout

  /** Captures until tcpdump finds the expected packets, then interrupts the capture like Ctrl-C. */
  const capture = async (name: string, isThere: (file: string) => boolean, act: () => Promise<unknown>) => {
    const file = `${lab.layout.directory}/${name}.pcapng`
    const running = troupe(["capture", name, "--lab", lab.layout.name, "-w", file])
    // Gossip is continuous, so packets soon follow the file header.
    await pollUntil(
      "waiting for the capture to start",
      60_000,
      async () => fs.existsSync(file) && fs.statSync(file).size > 28,
    )
    await act()
    await pollUntil(`waiting for what concerns ${name}`, 30_000, async () => isThere(file))
    running.child.kill("SIGINT")
    const { code, out } = await running.ended
    t.is(code, 0, out)
    t.regex(out, /^\d+ packets from 2 nodes/m)
    return file
  }

  const nodes = lab.layout.nodes.map(({ name }) => `${name} eth0`)
  const { address: client } = lab.layout.client
  // The speaker's own announcements are ARP requests and replies too, so the client's address must match.
  const exchange = [`1 ${client} ${ip}`, `2 ${ip} ${client}`]
  const hasExchange = (packets: readonly Packet[]) =>
    exchange.every((wanted) => packets.some(({ from, arp }) => from === `${leader} eth0` && arp === wanted))
  const isComplete = (file: string) => {
    const packets = readByTshark(file)
    const hasAllNodes = new Set(packets.map(({ from }) => from)).size === nodes.length
    return hasExchange(packets) && hasAllNodes && read(file, "udp port 7946") !== ""
  }
  const file = await capture(ip, isComplete, async () => {
    // Client traffic that only happens to use the gossip port.
    const curl = ["netns", "exec", lab.layout.client.namespace, "curl", "--max-time", "1"]
    spawnSync("ip", [...curl, `http://${ip}:7946/`])
    spawnSync("ip", [...curl, "--local-port", "7946", `http://${ip}/`])
    await waitForArpReply(lab, ip)
  })
  t.is(read(file, `tcp and host ${client}`), "")
  const packets = readByTshark(file)
  t.deepEqual([...new Set(packets.map(({ from }) => from))].sort(), nodes, "an interface for each node")
  t.true(hasExchange(packets))
  t.regex(read(file, "arp"), new RegExp(`Reply ${ip} is-at `))
  t.is(read(file, "tcp port 80"), "", "client traffic is not captured")

  if (lab.hasRouter)
    await capture(
      "router",
      (bgp) => read(bgp, "tcp port 179").includes("BGP"),
      () => addService(lab, "shop", "routed"),
    )
})

interface Packet {
  /** The node and its interface. */
  readonly from: string
  /** For ARP: the operation, the sender's address and the target's address. */
  readonly arp: string
}

function readByTshark(file: string): readonly Packet[] {
  const fields = ["frame.interface_name", "arp.opcode", "arp.src.proto_ipv4", "arp.dst.proto_ipv4"]
  const { stdout } = spawnSync("tshark", ["-r", file, "-T", "fields", ...fields.flatMap((one) => ["-e", one])], {
    encoding: "utf8",
  })
  return stdout
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [from = "", ...arp] = line.split("\t")
      return { from, arp: arp.join(" ").trim() }
    })
}
