import test from "ava"
import { describeWitnessConflict, describeGossipSplit } from "../../../../actors/reports/split-texts.ts"

const [macA, macB] = ["02:00:00:00:00:0a", "02:00:00:00:00:0b"]

test("Event and condition name both nodes, both MACs and the address", (t) => {
  t.is(
    describeGossipSplit("alpha", {
      ip: "192.0.2.10",
      node: "bravo",
      mac: macB,
      interface: "eth0",
      ownMac: macA,
    }),
    `split brain: node "bravo" announces 192.0.2.10 with MAC ${macB}. Node "alpha" saw the announcement on its interface eth0 (${macA}). Both nodes announce the address, because gossip on "alpha" considers "bravo" dead`,
  )
  t.is(
    describeWitnessConflict("alpha", [macA], {
      ip: "192.0.2.10",
      node: "bravo",
      macs: [macB],
      epoch: 2,
      ownEpoch: 1,
    }),
    `split brain: Redis (--witness) shows that node "alpha" (${macA}) and node "bravo" (${macB}) both announce 192.0.2.10, so traffic may reach either node. Node "bravo" started announcing the address more recently`,
  )
})
