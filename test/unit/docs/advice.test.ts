import fs from "node:fs"
import test from "ava"
import { parse } from "yaml"
import { release } from "../../../common/release.ts"
import { findChanging, readChanging } from "../../support/changing-commands.ts"

const files = fs.globSync(
  [
    "{README.md,docs/**/*.md,examples/*}",
    "deploy/chart/{README.md,templates/*.{txt,tpl},files/alerts.yaml}",
    "{actors,command/{admin,cli,ui},config,daemon,decisions,diagnosis,kubernetes}/**/*.ts",
  ],
  { exclude: ["docs/next.md"] },
)
const inventory = parse(fs.readFileSync("test/unit/docs/advice.yaml", "utf8")) as Record<string, readonly string[]>

/** Removes what a release changes in the pages: the version, and the place of its files. */
const normalize = (command: string): string =>
  command
    .replaceAll(release.version, "VERSION")
    .replace(/\S*troupe-(VERSION|\d+\.\d+\.\d+)/, "troupe-VERSION")
    .replace(" CHART ", " deploy/chart ")
    .replace(" --namespace ", " -n ")

// This does not prove that the named test runs the command. Only a review does.
test("the inventory lists each printed command that changes something, under a file that exists", (t) => {
  const listed = new Set(Object.values(inventory).flat())
  const unlisted = files.flatMap((file) =>
    readChanging(file)
      .map(normalize)
      .flatMap((command) => (listed.has(command) ? [] : `${file}: ${command}`)),
  )
  t.deepEqual(unlisted, [], 'See "Advice" in CONTRIBUTING.md.')
  t.deepEqual(
    Object.keys(inventory).filter((file) => !fs.existsSync(file)),
    [],
  )
})

test("a command that only looks needs no test", (t) => {
  const changing = [
    "ip -6 route replace ::/0 dev a",
    "kubectl --context=b -n a delete pod c",
    "sysctl a.b=1",
    "troupe drain a",
  ]
  const looking = ["ip route get ::1", "kubectl -n a get pods", "sysctl a.b", "troupe drain a --status"]
  t.deepEqual(findChanging([...looking, ...changing].join("\n")), changing)
})

test("no advice deletes kube-proxy's rules, or names a BGPPeer so that kubectl finds Calico's", (t) => {
  const harmful = /flush ruleset|kubectl [^`\n]*[ ,]bgppeers?(?![\w.])/
  t.deepEqual(
    files.filter((file) => harmful.test(fs.readFileSync(file, "utf8"))),
    [],
  )
})
