import type { TestLab } from "../../../lab/lab.ts"
import type { Host } from "../../../lab/layout.ts"
import { speakerSelector, systemNamespace } from "../../../lab/objects.ts"
import type { Program } from "../../../lab/processes.ts"

/** Runs MetalLB's own speaker on a node of the lab. `program` is its path. */
export function defineMetallbSpeaker(
  { layout }: TestLab,
  { name, namespace, address }: Host,
  program: string,
): Program {
  return {
    name,
    namespace,
    command: "env",
    args: [
      `KUBECONFIG=${layout.directory}/node.kubeconfig`,
      program,
      `--namespace=${systemNamespace}`,
      `--node-name=${name}`,
      `--pod-name=speaker-${name}`,
      `--ml-bindaddr=${address}`,
      `--ml-labels=${speakerSelector}`,
      "--port=0",
    ],
  }
}
