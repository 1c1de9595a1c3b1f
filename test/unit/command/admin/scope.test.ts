import test from "ava"
import { scopeCommand } from "../../../../command/admin/connect/scope.ts"
import { describeFindings } from "../../../../command/admin/health/text.ts"

test("each kubectl, helm and troupe of a printed command gets the flags of the call", (t) => {
  const scope = (command: string) => scopeCommand(command, { kubeconfig: "/my files/config", context: "prod" })
  const flags = "--kubeconfig '/my files/config' --context prod"
  t.is(scope("kubectl -n a exec b -- vtysh"), `kubectl ${flags} -n a exec b -- vtysh`)
  t.is(scope("troupe status; kubectl get nodes"), `troupe status ${flags}; kubectl ${flags} get nodes`)
  t.is(scope("troupe get peers | kubectl apply -f -"), `troupe get peers ${flags} | kubectl ${flags} apply -f -`)
  t.is(
    scope("sleep 1 && \\\n  sleep 2\nhelm rollback a"),
    `sleep 1 && \\\n  sleep 2\nhelm --kubeconfig '/my files/config' --kube-context prod rollback a`,
  )
  for (const command of ["ip -br link", "echo 'a; kubectl b'", "ip link  # kubectl would do, too"])
    t.is(scope(command), command)
})

test("the command that a finding leads to stays in the same cluster", (t) => {
  const finding = { kind: "configuration-invalid", result: "failed", message: "it fails", services: ["a/b"] } as const
  t.regex(describeFindings([finding], 80, { context: "prod" }), /troupe diagnose a\/b --context prod$/)
})

test("a fix for a lab cannot reach the cluster of the current context", (t) => {
  t.regex(scopeCommand("kubectl get nodes", { lab: "demo" }), /^kubectl --kubeconfig \S+demo\/kubeconfig get nodes$/)
  t.is(scopeCommand("troupe drain node-1", { lab: "demo" }), "troupe drain node-1 --lab demo")
  t.is(scopeCommand("kubectl get nodes", {}), "kubectl get nodes")
})
