// A worker that opens packet sockets, joins a group and reports that. It closes nothing, because the test terminates it.
import { parentPort, workerData } from "node:worker_threads"
import { createPacketSocketApi } from "../../../../io/packet-port.ts"
import { createPollLoop } from "../../../../io/poll-loop.ts"

const { descriptors, interfaceIndex } = workerData as { descriptors: SharedArrayBuffer; interfaceIndex: number }
const port = createPacketSocketApi(createPollLoop(descriptors))
const on = { frame: () => {}, error: () => {} }
const arp = port.open({ interfaceIndex, frames: "arp" }, on)
const ndp = port.open({ interfaceIndex, frames: "neighbor-solicitation" }, on)
const joined = ndp.ok && ndp.value.joinGroup(Uint8Array.of(0x33, 0x33, 0xff, 0, 0, 1)).ok
parentPort?.postMessage(arp.ok && joined, [])
