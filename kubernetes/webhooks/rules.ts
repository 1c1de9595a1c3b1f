import type { ConfigurationKind } from "../../config/validation-error.ts"

/** The webhooks use MetalLB's paths and operations. */

export type Operation = "CREATE" | "UPDATE" | "DELETE"

export interface WebhookRule {
  /** The name in the ValidatingWebhookConfiguration. */
  readonly name: string
  readonly path: string
  readonly kind: ConfigurationKind
  readonly version: "v1beta1" | "v1beta2"
  readonly resource: string
  /** The registered operations. Others are handled too. */
  readonly operations: readonly Operation[]
}

export const conversionPath = "/convert"

const row = (
  kind: ConfigurationKind,
  resource: string,
  name: string,
  operations: readonly Operation[] = ["CREATE", "UPDATE"],
  version: WebhookRule["version"] = "v1beta1",
): WebhookRule => ({
  name: `${name}.metallb.io`,
  path: `/validate-metallb-io-${version}-${kind.toLowerCase()}`,
  kind,
  version,
  resource,
  operations,
})

export const webhookRules: readonly WebhookRule[] = [
  row("BGPPeer", "bgppeers", "bgppeersvalidationwebhook", undefined, "v1beta2"),
  row("IPAddressPool", "ipaddresspools", "ipaddresspoolvalidationwebhook"),
  row("BGPAdvertisement", "bgpadvertisements", "bgpadvertisementvalidationwebhook"),
  row("Community", "communities", "communityvalidationwebhook"),
  row("BFDProfile", "bfdprofiles", "bfdprofilevalidationwebhook", ["CREATE", "DELETE"]),
  row("L2Advertisement", "l2advertisements", "l2advertisementvalidationwebhook"),
]
