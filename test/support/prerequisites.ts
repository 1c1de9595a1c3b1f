import { spawnSync } from "node:child_process"
import { networkInterfaces } from "node:os"
import { areProgramsBuilt } from "../dev-cluster/programs/build.ts"
import { frrK8sPrograms } from "./frr/frr-k8s/build.ts"
import { memberlistPrograms } from "./gossip/build.ts"

/**
 * Something that a test needs: the name or path of a program, a probe, or a list of these. A probe returns the reason to skip,
 * or undefined if the test can run.
 */
export type Prerequisite = string | (() => string | undefined) | readonly Prerequisite[]

/** Checks the prerequisites in order. Returns the reason of the first unmet one, or undefined if all are met. */
export function unmet(...prerequisites: readonly Prerequisite[]): string | undefined {
  for (const each of prerequisites) {
    const reason = typeof each === "string" ? findProgram(each) : typeof each === "function" ? each() : unmet(...each)
    if (reason !== undefined) return reason
  }
  return undefined
}

const findProgram = (name: string) => unmet(succeeds(["sh", "-c", 'command -v "$0"', name], `needs ${name}`))

/** Returns a prerequisite that is met if the command exits with 0. */
function succeeds([program = "", ...args]: readonly string[], reason: string): Prerequisite {
  return () => (spawnSync(program, args, { stdio: "ignore" }).status === 0 ? undefined : reason)
}

/** Returns a prerequisite that is met if `isMet` is true. */
function condition(isMet: boolean, reason: string): Prerequisite {
  return () => (isMet ? undefined : reason)
}

/** Linux's system calls, /proc, /dev/full, and all of 127.0.0.0/8 on the loopback interface. */
export const linux = condition(process.platform === "linux", "needs Linux")

export const ipv6Loopback: Prerequisite = () => {
  const addresses = Object.values(networkInterfaces()).flat()
  return addresses.some((each) => each?.address === "::1") ? undefined : "needs ::1 on the loopback interface"
}

const isolated = (script: string) => ["unshare", "--net", "--mount", "sh", "-ec", script]
const addVeth = "ip link add probe0 type veth peer name probe1"

/** The ability to create network namespaces, mounts and links. Root in a container often lacks it. */
export const namespaces: Prerequisite = [
  [linux, "ip", "unshare", "sysctl"],
  succeeds(isolated(`mount -t tmpfs tmpfs /run; ${addVeth}`), "needs root with NET_ADMIN and SYS_ADMIN"),
]

const linkType = (name: string, options: string): Prerequisite => [
  namespaces,
  succeeds(isolated(`${addVeth}; ip link add name probe2 ${options}`), `this kernel has no ${name} devices`),
]
export const vlanDevices = linkType("VLAN", "link probe0 type vlan id 100")
export const macvtapDevices = linkType("macvtap", "link probe0 type macvtap")
export const vrfDevices = linkType("VRF", "type vrf table 100")

export const birdRouter: Prerequisite = [namespaces, "bird", "birdc"]
export const gobgpRouter: Prerequisite = [namespaces, "gobgpd", "gobgp"]
export const openbgpdRouter: Prerequisite = [namespaces, "bgpd", "bgpctl"]
export const frrRouter: Prerequisite = [namespaces, "vtysh", "/usr/lib/frr/bgpd", "/usr/lib/frr/bfdd"]
/** An FRR that the speaker configures, and BIRD as its peer. */
export const frrSidecar: Prerequisite = [birdRouter, frrRouter, "python3", "/usr/lib/frr/frr-reload.py"]

// These builds take minutes, so a test never starts one.
const built = (name: string, isBuilt: () => boolean): Prerequisite => {
  return () => (isBuilt() ? undefined : `needs ${name}, which npm run test:all builds with Go`)
}
export const kubernetesBuild = built("Kubernetes", areProgramsBuilt)
export const frrK8sBuild = built("frr-k8s", frrK8sPrograms.isBuilt)
export const memberlistBuild = built("memberlist", memberlistPrograms.isBuilt)
export const helmProgram: Prerequisite = process.env["HELM"] || built("Helm", areProgramsBuilt)
export const kubeApiServerProgram: Prerequisite = process.env["KUBEBUILDER_ASSETS"] ? [] : ["etcd", kubernetesBuild]
export const kubectlProgram = process.env["KUBECTL"] || "kubectl"
