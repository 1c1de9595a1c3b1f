import test from "ava"
import { deriveMetallbKey, deriveMetallbKeys } from "../../../../protocols/memberlist/encryption.ts"

test("the legacy gossip key is the Secret's text followed by the digest of the empty string", (t) => {
  const secret = "AAECAwQFBgcICQoLDA0ODw"
  const key = Buffer.from(deriveMetallbKey(Buffer.from(secret)))
  t.is(key.length, 32)
  t.is(key.subarray(0, 22).toString(), secret)
  t.is(key.subarray(22).toString("hex"), "e3b0c44298fc1c149afb")
  t.is(Buffer.from(deriveMetallbKey(Buffer.from(secret), 16)).toString(), secret.slice(0, 16), "before 0.14")
})

test("since v0.16 MetalLB's key is the digest of the Secret, and both keys are accepted", (t) => {
  const keys = deriveMetallbKeys(Buffer.from("secret")).map((key) => Buffer.from(key).toString("hex"))
  t.is(keys.length, 2)
  t.regex(keys[0] ?? "", /^736563726574e3b0c442/)
  t.is(keys[1], "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b")
})
