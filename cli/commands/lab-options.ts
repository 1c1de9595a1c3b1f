import { omitUndefined } from "../../common/omit-undefined.ts"
import type { TroupeCommand } from "../command.ts"

/** `troupe lab`. */
export function addLabCommand(program: TroupeCommand, exit: (code: number) => void): void {
  program
    .command("lab")
    .description("a test cluster on this machine: API server, nodes, client, router; needs Linux and root")
    .option("--name <name>", "name of the lab, for more than one at a time", "lab")
    .option("--nodes <n>", "how many nodes", "3")
    .option("--bgp <who>", "who speaks BGP: native (the speakers), or frr (a FRR beside each of them)", "native")
    .option("--script <name>", "run a story unattended and exit 0 only if every step held; there is: demo")
    .action(async ({ name, nodes, bgp, script }: { name: string; nodes: string; bgp: string; script?: string }) => {
      const { labCommand } = await import("../../lab/command.ts")
      exit(await labCommand(omitUndefined({ name, nodes: Number(nodes), bgp, script })))
    })
}
