import { Option } from "commander"
import type { TroupeCommand } from "./command.ts"

/** How a person names what a command is about. Each is the same, and has the same name, wherever it is taken. */
export const clusterOptions = (command: TroupeCommand): TroupeCommand =>
  command
    .option("--kubeconfig <path>", "ask this cluster (default: the one kubectl takes)")
    .option("--context <name>", "context of the kubeconfig")
    .option("--lab <name>", "ask this lab on this machine")

export const daemonOptions = (command: TroupeCommand): TroupeCommand =>
  clusterOptions(command)
    .option("--node <name>", "only the speaker of this node")
    .option("--socket <path>", "ask the daemon with this debug socket")
    .option("--address <host:port>", "ask the daemon with this health port")

export const waitOptions = (command: TroupeCommand): TroupeCommand =>
  command
    .option("--wait", "ask again and again until nothing is wrong")
    .option("--timeout <duration>", "how long --wait may take", "5m")

export const systemNamespace = (): Option =>
  new Option("-n, --namespace <namespace>", "where Troupe and its resources live").default("metallb-system")

export type Output = "text" | "json"

export const output = (): Option =>
  new Option("-o, --output <format>", "how to print").choices(["text", "json"]).default("text")

/** Said under the options of every command that has them. */
export const whichCluster = `
Asks the cluster that kubectl would ask. Where kubectl has none: the lab on this machine, if there is one.`

export const whichDaemons = `
Asks the daemons of the cluster that kubectl would ask, by port forwarding to their Pods (rights: list pods, create
pods/portforward). Where kubectl has no cluster: those of the lab on this machine, or the speaker on this host.`
