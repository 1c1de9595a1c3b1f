import fs from "node:fs"
import type { SourceStatus } from "../../../config/address-source/source.ts"
import type { LabObject } from "../../../lab/kube.ts"
import type { TestLab } from "../../../lab/lab.ts"
import type { Host } from "../../../lab/layout.ts"
import { systemNamespace as namespace } from "../../../lab/objects.ts"
import { getServiceIps } from "../../../lab/observe.ts"
import { pollUntil } from "../../../lab/wait.ts"

export const buildSource = (name: string, spec: object): LabObject => ({
  apiVersion: "troupe.dev/v1beta1",
  kind: "AddressSource",
  metadata: { name, namespace },
  spec,
})

export const advertisement: LabObject = {
  apiVersion: "metallb.io/v1beta1",
  kind: "L2Advertisement",
  metadata: { name: "all", namespace },
}

/** Waits until the status of a source passes the check. A timeout shows the last status. */
export async function waitForStatus(
  lab: TestLab,
  name: string,
  description: string,
  check: (status: SourceStatus) => boolean | undefined,
): Promise<SourceStatus> {
  let status: SourceStatus = {}
  const poll = async () => {
    const sources = await lab.kube.list(`/apis/troupe.dev/v1beta1/namespaces/${namespace}/addresssources`)
    status = sources.find(({ metadata }) => metadata.name === name)?.["status"] ?? {}
    return check(status) === true && status
  }
  return pollUntil(`waiting for ${description}`, 150_000, poll, 200).catch((error: Error) => {
    throw new Error(`${error.message}: ${JSON.stringify(status)}`)
  })
}

/** Returns the addresses of the LoadBalancer Services, by name. */
export async function readAddresses(lab: TestLab): Promise<Readonly<Record<string, readonly string[]>>> {
  const services = await lab.kube.list("/api/v1/namespaces/default/services")
  return Object.fromEntries(services.map((service) => [service.metadata.name, getServiceIps(service)]))
}

export function startRadvd(lab: TestLab, name: string, host: Host, prefix: string): void {
  const file = `${lab.layout.directory}/${name}.conf`
  const options = "AdvSendAdvert on; AdvDefaultLifetime 0; MinRtrAdvInterval 3; MaxRtrAdvInterval 4;"
  fs.writeFileSync(
    file,
    `interface eth0 { ${options} prefix ${prefix} { AdvAutonomous off; DeprecatePrefix on; }; };`,
    { mode: 0o644 },
  )
  const args = ["--nodaemon", "--logmethod=stderr", `--config=${file}`, `--pidfile=${file}.lock`]
  lab.processes.start({ name, namespace: host.namespace, command: "radvd", args })
}
