import type { TroupeCommand } from "../command.ts"
import { clusterOptions, systemNamespace, whichDaemons } from "../connect-options.ts"

/** `troupe capture ADDRESS | PEER`. */
export function addCaptureCommand(program: TroupeCommand, exit: (code: number) => void): void {
  clusterOptions(program.command("capture <name>").description("the frames that concern an address, from all nodes"))
    .addOption(systemNamespace())
    .option("-w, --write <file>", "into this file; -: standard output (default: standard output, if it is no terminal)")
    .option("--nodes <names>", "only on these nodes, separated by commas")
    .option("--seconds <number>", "ends after so long (default: Ctrl-C ends it)")
    .option("--packets <number>", "ends after so many", "100000")
    .notes(`
NAME is an IP address, or a BGPPeer. Captured are ARP, NDP, BGP and BFD from, to or about that address, and gossip between the
speakers: what arrives and what is sent, as pcapng with an interface for each node.

  troupe capture 192.0.2.200 | tcpdump -r -
  troupe capture 192.0.2.200 | wireshark -k -i -
  troupe capture router --seconds 30 -w router.pcapng
${whichDaemons}

A speaker with --capture=false refuses. Exit code: 0 all nodes captured; 1 one did not.`)
    .action(async (name: string, options) => exit(await (await import("./capture.ts")).captureCommand(name, options)))
}
