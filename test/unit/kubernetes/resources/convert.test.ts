import test from "ava"
import { validateSchema } from "../../../../config/resources/check.ts"
import { specSchemas } from "../../../../config/resources/specs.ts"
import { convertBGPPeer } from "../../../../kubernetes/resources/convert.ts"

test("a v1beta1 peer converts to v1beta2 with set times, and the reverse drops fields that v1beta1 lacks", (t) => {
  const old = {
    apiVersion: "metallb.io/v1beta1",
    kind: "BGPPeer",
    metadata: { name: "tor", uid: "u" },
    spec: { myASN: 64512, peerASN: 64513, peerAddress: "10.0.0.1", nodeSelectors: [{}] },
  }
  const now = convertBGPPeer(old, "v1beta2")
  t.deepEqual(now, {
    ...old,
    apiVersion: "metallb.io/v1beta2",
    spec: { ...old.spec, holdTime: "0s", keepaliveTime: "0s" },
  })
  t.true(validateSchema(specSchemas.BGPPeer, now.spec, "spec").ok)
  const back = convertBGPPeer({ ...now, spec: { ...old.spec, holdTime: "90s", vrf: "red" } }, "v1beta1")
  t.deepEqual(back.spec as object, {
    ...old.spec,
    holdTime: "90s",
    keepaliveTime: "0s",
    nodeSelectors: [{ matchLabels: {}, matchExpressions: [] }],
  })
  t.is(convertBGPPeer(now, "v1beta2"), now)
})
