import test from "ava"
import { nodesHeardOn, withNodesHeard } from "../../../../actors/layer2/report.ts"
import type { Layer2State } from "../../../../actors/layer2/state.ts"

test("an interface that is gone leaves nothing behind", (t) => {
  let nodes: Layer2State["nodesHeard"] = new Map()
  const told = (name: string, heard: readonly string[]) => {
    nodes = withNodesHeard(nodes, { kind: "nodes-heard-here", name, nodes: { heard, silent: [] } })
  }
  told("eth0", ["bravo"])
  for (let i = 0; i < 1000; i++) {
    told(`pod${i}`, [])
    told(`pod${i}`, ["charlie"])
    told(`pod${i}`, [])
  }
  t.deepEqual([...nodes.keys()], ["eth0"])
  t.deepEqual(nodesHeardOn(nodes), { kind: "nodes-heard", heard: ["bravo"], silent: [] })
})
