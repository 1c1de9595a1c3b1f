import { parseCommandTarget } from "../../admin/connect/target.ts"
import type { TroupeCommand } from "../command.ts"
import { addInstallationOptions, addServiceOptions, daemonSelectionHelp } from "../connect-options.ts"

/** Adds `troupe capture`. */
export function addCaptureCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addServiceOptions(addInstallationOptions(program.command("capture <target...>")))
    .description("Capture an address's ARP, NDP, BGP and BFD packets")
    .option(
      "-w, --write <file>",
      "Output file, or - for standard output. Required unless the output is piped or redirected",
    )
    .option("--nodes <names>", "Capture only on these nodes (comma-separated)")
    .option("--seconds <number>", "Stop after this time (default: at Ctrl-C)")
    .option("--packets <number>", "Stop after this many packets", "100000")
    .notes(`
TARGET is an IP address, a Service or a BGPPeer. Captures its ARP, NDP, BGP and BFD packets and the speakers' gossip, in both
directions. It sees BGP only on port 179. The output is pcapng with one interface for each node.

  troupe capture 192.0.2.200 | tcpdump -r -
  troupe capture svc/web -n shop | wireshark -k -i -
  troupe capture peer/router --seconds 30 -w router.pcapng
${daemonSelectionHelp}

Also needs create serviceaccounts/token in Troupe's namespace. A speaker with --capture=false refuses.

Exit code: 0 all nodes captured; 1 a node did not.`)
    .action(async (words: string[], options) =>
      exit(
        await (await import("./capture.ts")).runCaptureCommand(parseCommandTarget(words, ["service", "peer"]), options),
      ),
    )
}
