import test from "ava"
import { mergeMonitoredNodes, withMonitoredNodes } from "../../../../actors/layer2/report.ts"
import type { Layer2State } from "../../../../actors/layer2/state.ts"

test("a removed interface leaves no entry behind", (t) => {
  let nodes: Layer2State["monitoredNodes"] = new Map()
  const report = (name: string, received: readonly string[]) => {
    nodes = withMonitoredNodes(nodes, {
      kind: "interface-nodes",
      name,
      nodes: { responsive: received, silent: [] },
    })
  }
  report("eth0", ["bravo"])
  for (let i = 0; i < 1000; i++) {
    report(`pod${i}`, [])
    report(`pod${i}`, ["charlie"])
    report(`pod${i}`, [])
  }
  t.deepEqual([...nodes.keys()], ["eth0"])
  t.deepEqual(mergeMonitoredNodes(nodes, new Set(["pod1"])), {
    kind: "monitored-nodes",
    responsive: ["bravo"],
    silent: [],
  })
})
