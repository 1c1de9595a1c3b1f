import type { SpeakerConfig } from "../actors/speaker.ts"
import { createNatTables } from "../io/nftables/nat-tables.ts"
import { sendSyn } from "../io/syn-probe.ts"
import type { DaemonContext } from "./context.ts"
import { getTableName } from "./draining.ts"
import type { SpeakerFlags } from "./flags/daemon.ts"

/** The actor also runs if both flags are off, to delete the tables that the last speaker has left. */
export const configureNat = ({ flags }: DaemonContext<SpeakerFlags>, hasGossip: boolean): SpeakerConfig["nat"] => ({
  openTables: (family) => createNatTables(getTableName(flags), family),
  sendSyn,
  avoidance: !flags.boolean("avoid-dead-nodes") ? "off" : hasGossip ? "on" : "no-gossip",
  ping: flags.boolean("answer-ping") ? "on" : "off",
})
