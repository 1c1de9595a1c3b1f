// The commands of the guide and of `troupe check` that need kubeadm. Its nodes need systemd, so only its phases run here.
import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { X509Certificate } from "node:crypto"
import fs from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { checkApiAddress } from "../../../../command/cli/check/api-address.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { ips } from "./site.ts"

const own = "192.0.2.11"

export function checkKubeadm(kubeadm: string): void {
  using scratch = fs.mkdtempDisposableSync(path.join(tmpdir(), "troupe-kubeadm-"))
  // kubeadm gets a network of its own, and the scratch folder as /etc/kubernetes.
  const setUp = `ip link add eth0 up type veth peer name eth1 && ip link set eth1 up && ip address add ${own}/24 dev eth0 && ip route add default via 192.0.2.1 &&
    mount -t overlay overlay -o lowerdir=/etc,upperdir=etc,workdir=work /etc`
  for (const name of ["etc", "work"]) fs.mkdirSync(path.join(scratch.path, name))
  const env = { ...process.env, PATH: `${path.dirname(kubeadm)}:${process.env["PATH"]}` }
  const run = (script: string) =>
    execFileSync("unshare", ["--net", "--mount", "sh", "-ec", `${setUp}; ${script}`], {
      cwd: scratch.path,
      env,
      encoding: "utf8",
    })
  const isNamed = (ip: string) =>
    new X509Certificate(run("cat /etc/kubernetes/pki/apiserver.crt")).checkIP(ip) !== undefined
  const version = run("kubeadm version -o short").trim()

  const flags = `--control-plane-endpoint ${ips.own}:6443 --kubernetes-version ${version}`
  run(`kubeadm init phase certs all ${flags}; kubeadm init phase kubeconfig all ${flags}`)
  assert.ok(isNamed(ips.own) && isNamed(own))
  assert.match(run("grep server: /etc/kubernetes/admin.conf"), new RegExp(ips.own))

  const input = { ip: ips.own as Ip, objects: [], namespace: "", servers: [], reply: "silent" } as const
  const [look = "", mend = ""] = Array.from(checkApiAddress(input)).flatMap(({ command }) => command ?? [])
  console.log(`kubeadm ${version} gives the first kubelet the ${run(look).trim()}`)
  run(`sed -i 's/${own}/${ips.own}/' /etc/kubernetes/kubelet.conf`)
  assert.match(run(look), new RegExp(ips.own))
  run(mend.replace("NODE_IP", own))
  const view =
    "kubectl --kubeconfig=/etc/kubernetes/kubelet.conf config view -o 'jsonpath={.clusters[0].cluster.server}'"
  assert.equal(run(view), `https://${own}:6443`)

  const config = { apiVersion: "kubeadm.k8s.io/v1beta4", kind: "ClusterConfiguration", kubernetesVersion: version }
  fs.writeFileSync(
    path.join(scratch.path, "kubeadm.yaml"),
    JSON.stringify({ ...config, apiServer: { certSANs: [ips.kubeVip] } }),
  )
  assert.ok(!isNamed(ips.kubeVip))
  run(
    "mv /etc/kubernetes/pki/apiserver.crt /etc/kubernetes/pki/apiserver.key .; kubeadm init phase certs apiserver --config kubeadm.yaml",
  )
  assert.ok(isNamed(ips.kubeVip))
}
