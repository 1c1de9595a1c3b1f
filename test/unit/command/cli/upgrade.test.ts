import fs from "node:fs"
import test from "ava"
import { checkUpgrade, notes, previousVersion } from "../../../../command/cli/check/upgrade.ts"
import { release } from "../../../../common/release.ts"
import { formatAddressRecord } from "../../../../config/address-records.ts"
import type { ApiObject } from "../../../../kubernetes/objects.ts"
import { ip } from "../../../support/announcer/objects.ts"

const check = (version: string, objects: readonly ApiObject[] = [], bgp: "native" | "frr" = "native") =>
  checkUpgrade({ version, bgp, namespace: "lb", isTroupe: true, by: "chart", loadBalancerClass: "" }, objects).map(
    ({ impact, subject }) => `${impact}: ${subject}`,
  )
const peer = (name: string, spec = {}) => ({ kind: "BGPPeer", metadata: { name }, spec })

test("the notes are those of the changelog", (t) => {
  const [, section = ""] = fs
    .readFileSync("CHANGELOG.md", "utf8")
    .split(`### Before you upgrade from ${previousVersion}\n`)
  const items =
    section
      .split("\n#", 1)
      .join()
      .match(/(?<=^- ).*/gm) ?? []
  t.deepEqual(
    items.map((item) => item.replaceAll(/\[(.*?)\]\(.*?\)/g, "$1").replaceAll(/\*\*|`/g, "")),
    notes.map(({ text }) => text),
  )
})

test("only the notes that concern the cluster are shown", (t) => {
  const peers = [peer("plain"), peer("timed", { holdTime: "90s" }), peer("fast", { bfdProfile: "default" })]
  t.deepEqual(check(previousVersion), [])
  t.deepEqual(check(previousVersion, peers), ["different: BGPPeer plain"])
  t.deepEqual(check(previousVersion, peers, "frr"), [])
  t.deepEqual(check(release.version, peers), [])

  const record = { addresses: [ip("192.0.2.1")], releasedAtMs: 1 }
  const assignments =
    formatAddressRecord("a/gone", record) + formatAddressRecord("a/web", { ...record, isAwaited: true })
  const configMap = { kind: "ConfigMap", data: { assignments } }
  t.deepEqual(check("v0.2.1", [configMap]), ["different: Service a/web"])
})

test("an older release must go step by step, and an unknown one is not guessed", (t) => {
  const subject = `Upgrade to ${release.version}`
  t.deepEqual(
    ["0.1.0", "latest", "0.10.0"].map((version) => check(version)),
    [[`first: ${subject}`], [`unknown: ${subject}`], []],
  )
})
