// Where `--heartbeats-bypass-tc` helps if the nodes have VLANs. A filter of tc stands for a host firewall.
import { fileURLToPath } from "node:url"
import test, { type ExecutionContext } from "ava"
import { type Program, Wire } from "../support/io/namespaces.ts"

const port = new URL("../integration/io/programs/port.ts", import.meta.url)
const wire = new Wire("tc")
const build = (mark: string) => `ffffffffffff02000000000b88b5${mark.repeat(46)}`

async function open(program: Program, index: string): Promise<Program> {
  program.send({ kind: "open", at: { interfaceIndex: Number(index), frames: "heartbeat-tap" } })
  await program.line<{ ok?: boolean }>(({ ok }) => ok === true)
  return program
}

/** Sends a heartbeat on `eth0.100` while tc drops all on `guarded`, and one without that. Lists what each interface gets. */
async function exchange(t: ExecutionContext, guarded: string) {
  wire.up()
  t.teardown(() => wire.down())
  const onBoth = (script: string) => Promise.all([wire.onHost, wire.onClient].map((on) => on("sh", "-ec", script)))
  await onBoth(`ip link add link eth0 name eth0.100 up type vlan id 100; tc qdisc add dev ${guarded} clsact
    for way in ingress egress; do tc filter add dev ${guarded} $way bpf da bytecode '1,6 0 0 2'; done`)
  const [[card = ""], [own = "", far = ""]] = await Promise.all([
    onBoth("cat /sys/class/net/eth0/ifindex"),
    onBoth("cat /sys/class/net/eth0.100/ifindex"),
  ])
  const [onCard, onVlan] = [await open(wire.start(port), card), await open(wire.start(port), own)]
  const sender = await open(wire.watch(process.execPath, fileURLToPath(port)), far)

  sender.send({ kind: "send", hex: build("01"), mode: "direct" })
  await sender.line<{ kind: string }>(({ kind }) => kind === "sent")
  await onBoth(`tc qdisc del dev ${guarded} clsact`)
  sender.send({ kind: "send", hex: build("02"), mode: "direct" })
  await onVlan.line<{ hex?: string }>(({ hex }) => hex === build("02"))
  const list = ({ lines }: Program) => (lines as { hex?: string }[]).flatMap(({ hex }) => hex?.slice(-2) ?? [])
  return { onVlan: list(onVlan), onCard: list(onCard) }
}

test.serial(
  "heartbeats pass the tc programs of a VLAN interface, and the card's socket gets none of them",
  async (t) => {
    t.deepEqual(await exchange(t, "eth0.100"), { onVlan: ["01", "02"], onCard: [] })
  },
)

test.serial("those of a VLAN interface still meet the tc programs of its card", async (t) => {
  t.deepEqual(await exchange(t, "eth0"), { onVlan: ["02"], onCard: [] })
})
