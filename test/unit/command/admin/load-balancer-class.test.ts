import test from "ava"
import { findLoadBalancerClass } from "../../../../command/admin/manifests/load-balancer-class.ts"

const pod = (namespace: string, container: string, ...args: readonly string[]) => ({
  kind: "Pod",
  metadata: { namespace },
  spec: { containers: [{ name: container, args }] },
})

test("the class is that of the controller in Troupe's own namespace", (t) => {
  const others = [
    pod("elsewhere", "controller", "--lb-class=example.com/other"),
    pod("metallb-system", "speaker", "--lb-class=example.com/speaker"),
    pod("metallb-system", "controller"),
  ]
  t.is(findLoadBalancerClass(others, "metallb-system"), "")
  const controller = pod("metallb-system", "controller", "--lb-class=example.com/troupe")
  t.is(findLoadBalancerClass([...others, controller], "metallb-system"), "example.com/troupe")
})
