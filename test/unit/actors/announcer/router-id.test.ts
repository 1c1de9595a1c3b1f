import test from "ava"
import { deriveRouterId } from "../../../../actors/peers/router-id.ts"

for (const [node, id] of [
  ["worker-1", "160.112.56.60"],
  ["kind-worker", "192.61.154.117"],
  ["alpha", "106.57.224.208"],
] as const) {
  test(`${node}: the router ID is the same as in MetalLB`, (t) => {
    t.is<string, string>(deriveRouterId(node), id)
  })
}
