import test from "ava"
import { redactObject, redactText } from "../../../../command/cli/collect/redact.ts"

// «…» marks the secret.
for (const text of [
  "hostname a\npassword «zebra»\nenable password «s3cr3t»\nline vty\n",
  " password 8 «kX9.aa»\r\nenable password 8 «kX9.bb»",
  String.raw`{"extras":"log stdout\npassword «zebra»\nline vty"}`,
  "['password «zebra»\\n', 'line vty']",
  " ip ospf message-digest-key 1 md5 «zebra»\n ip ospf authentication-key «zebra»\n isis password md5 «zebra»",
  "peers:\n- password: «correct horse, battery; staple»\n  my-asn: 64512\n",
  "  md5-password: «correct horse\n    battery staple»\n  peer-port: 179\n",
  "password:\n  «correct horse»\nsecret:\n  name: peer\n",
  "peers: [{password: «correct horse», my-asn: 64512}]",
  "password: '«it''s two»'\n",
  "password must be at most 80 characters, and the password is wrong",
])
  test(JSON.stringify(text), (t) => {
    t.is(
      redactText(text.replaceAll(/[«»]/g, ""), () => undefined),
      text.replaceAll(/«[^»]*»/g, "<redacted>"),
    )
  })

test("only a Service's annotations for a load balancer keep their values", (t) => {
  const kept = {
    "metallb.io/address-pool": "a",
    "metallb.universe.tf/allow-shared-ip": "b",
    "troupe.dev/hostname": "c",
  }
  const annotations = { ...kept, "example.com/hook": "https://example.com/T0/B0/x", "metalb.io/address-pool": "a" }
  t.like(
    redactObject({ kind: "Service", metadata: { annotations } }, () => undefined),
    {
      metadata: { annotations: { ...kept, "example.com/hook": "<redacted>", "metalb.io/address-pool": "<redacted>" } },
    },
  )
})
