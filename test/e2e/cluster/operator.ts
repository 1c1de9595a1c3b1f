// What an operator does with an installed chart.
import { writeFileSync } from "node:fs"
import type { ExecutionContext } from "ava"
import { succeeds } from "../../dev-cluster/administrator.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { troupe } from "../../support/lab/support.ts"

/** Helm options that bind the roles for people to the ServiceAccounts of `checkUserRoles`. */
export const userRoleOptions = ["viewer", "debugger"].flatMap((name) => [
  "--set-json",
  `rbac.${name}s=${JSON.stringify([{ kind: "ServiceAccount", name, namespace: "default" }])}`,
])

/** Runs the command that ends the notes of the release, in a shell. Returns its output. */
export async function runNotes(t: ExecutionContext, cluster: DevCluster): Promise<string> {
  const notes = await cluster.helm(["get", "notes", "metallb", "--namespace", systemNamespace])
  const [commands = ""] = notes.slice(notes.indexOf("\nkubectl ")).split("\n\n")
  const shell = [`KUBECONFIG=${cluster.kubeconfig}`, "sh", "-ec", commands]
  const { code, out, error } = await runProgram("env", shell, { timeoutMs: 60_000 })
  t.is(code, 0, notes + out + error)
  return out
}

/** Checks the Pods' quality of service, and that no node refuses a drain. */
export async function checkPods(t: ExecutionContext, cluster: DevCluster): Promise<void> {
  const inSystem = (...args: readonly string[]) => cluster.kubectl([`--namespace=${systemNamespace}`, ...args])
  t.regex(await inSystem("get", "pods", "--output=jsonpath={..qosClass}"), /^(Burstable ?)+$/)
  const nodes = cluster.layout.nodes.map(({ name }) => name)
  const drain = ["drain", ...nodes, "--ignore-daemonsets", "--dry-run=server", "--pod-selector=component=controller"]
  t.regex(await cluster.kubectl(drain), /evicting pod metallb-system\/metallb-controller/)
  const history = `fs.readFileSync("/dev/shm/troupe/controller.jsonl", "utf8")`
  t.regex(await inSystem("exec", "deployment/metallb-controller", "--", "/bin/node", "--print", history), /started/)
}

/** Runs `troupe` with each of the roles for people. `ip` is the address of the Service `web`. */
export async function checkUserRoles(t: ExecutionContext, cluster: DevCluster, ip: string): Promise<void> {
  const config = JSON.parse(await cluster.kubectl(["config", "view", "--raw", "--output=json"])) as { users: object[] }
  async function logIn(name: string) {
    await cluster.kubectl(["create", "serviceaccount", name])
    const token = (await cluster.kubectl(["create", "token", name])).trim()
    const file = `${cluster.kubeconfig}.${name}`
    writeFileSync(
      file,
      JSON.stringify({ ...config, users: config.users.map((user) => ({ ...user, user: { token } })) }),
    )
    return async (line: string) => {
      const { code, out } = await troupe([...line.split(" "), `--kubeconfig=${file}`]).ended
      t.log(`${name}: troupe ${line}\n${out}`)
      // The dry run that tests the webhook needs a write permission, which neither role has.
      const rest = out.replace(/Not checked with your permissions:\s+The webhook[^.]*\.(?=\n\n|\s*$)/, "")
      return { code, isRefused: /forbidden|cannot list|permission/i.test(rest) }
    }
  }
  const [viewer, debug] = [await logIn("viewer"), await logIn("debugger")]
  const capture = `capture ${ip} --seconds=1 --nodes=node-1 --write=/dev/null`
  const works = { code: 0, isRefused: false }
  for (const line of ["status --wait", "get services", "get peers", "explain service web"])
    t.deepEqual(await viewer(line), works, line)
  t.like(await viewer("diagnose web --no-probe"), { isRefused: false })
  t.like(await viewer(capture), { isRefused: true })
  for (const line of ["diagnose web", capture]) t.deepEqual(await debug(line), works, line)

  await logIn("team")
  await cluster.kubectl(["create", "rolebinding", "team", "--clusterrole=view", "--serviceaccount=default:team"])
  await checkTeam(t, cluster)

  await cluster.kubectl(["create", "clusterrolebinding", "guest", "--clusterrole=view", "--user=guest"])
  const list = (user: string, kind: string) =>
    cluster.kubectl([`--as=${user}`, "get", kind, `--namespace=${systemNamespace}`])
  // The API server authorizes from a cache.
  await pollUntil("waiting for the guest to list pools", 30_000, () => succeeds(list("guest", "ipaddresspools")))
  t.regex(await list("guest", "ipaddresspools"), /routed/)
  await t.throwsAsync(list("guest", "bgppeers"), { message: /Forbidden/ })
  await t.throwsAsync(list("system:serviceaccount:default:debugger", "secrets"), { message: /Forbidden/ })
}

/** The user `team` has Kubernetes' role `view` in the namespace of the Service `web`, and nothing else. */
async function checkTeam(t: ExecutionContext, cluster: DevCluster): Promise<void> {
  async function expect(line: string, code: number, text: RegExp) {
    const ended = await troupe([...line.split(" "), `--kubeconfig=${cluster.kubeconfig}.team`]).ended
    t.log(`team: troupe ${line}\n${ended.out}`)
    t.is(ended.code, code, line)
    t.regex(ended.out, text)
  }
  const list = ["get", "services", "--as=system:serviceaccount:default:team"]
  await pollUntil("waiting for the team's role", 30_000, () => succeeds(cluster.kubectl(list)))
  await expect("diagnose web --wait", 1, /^default\/web was not fully tested: it answers from/)
  await expect("explain web", 1, /AddressAssigned True[^]*Not checked with your permissions/)
  await expect("history web", 1, /Event IPAllocated/)

  await cluster.kubectl(["create", "service", "loadbalancer", "typo", "--tcp=80"])
  await cluster.kubectl(["annotate", "service/typo", "metallb.io/loadBalancerIPs=192.0.2.200/32"])
  await cluster.kubectl(["wait", "service/typo", "--for=condition=troupe.dev/AddressAssigned=False"])
  await expect("diagnose typo", 2, /its\scondition\ssays[^]*192\.0\.2\.200\/32/)
  await cluster.kubectl(["delete", "service/typo"])
}
