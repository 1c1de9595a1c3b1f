import test from "ava"
import { createLabObserver, maxRequests } from "../../../lab/observe.ts"

test("among 500 Services, a round makes few requests, and each address has its turn", async (t) => {
  const services = Array.from({ length: 500 }, (_, i) => ({
    metadata: { name: i === 499 ? "web" : `s${i}`, namespace: "default" },
    spec: { type: "LoadBalancer" },
    status: { loadBalancer: { ingress: i === 0 ? [] : [{ ip: `10.0.${i >> 8}.${i & 255}` }] } },
  }))
  let requests: string[] = []
  let ok = true
  const request = async (ip: string) => (requests.push(ip), { ok, text: "", ms: 0 })
  const lab = {
    kube: { list: async () => services },
    hasRouter: false,
    layout: { subnets: { layer2: "10.0.0.0/16", layer2v6: "", bgp: "", bgp6: "" } },
    network: { client: { request } },
  }
  const readState = createLabObserver(lab as never)

  for (ok of [true, false]) {
    let state = await readState()
    for (let round = 0; round < 500 / (maxRequests - 1); round++) {
      requests = []
      state = await readState()
      t.is(requests.length, maxRequests)
      t.true(requests.includes("10.0.1.243"))
    }
    t.is(state.services.length, 500)
    t.true(state.services.every((one) => one.ip === undefined || one.ok === ok))
  }
})
