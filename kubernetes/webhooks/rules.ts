import type { ConfigurationKind } from "../../config/validation-error.ts"

/** This file defines the validating webhooks. Their paths and operations are MetalLB's, except for the last. */

export type Operation = "CREATE" | "UPDATE" | "DELETE"

export interface WebhookRule {
  /** The webhook's name in the ValidatingWebhookConfiguration. */
  readonly name: string
  readonly path: string
  readonly kind: ConfigurationKind
  readonly version: "v1beta1" | "v1beta2"
  readonly resource: string
  /** The operations for which the API server is configured to call this webhook. The handler also accepts other operations. */
  readonly operations: readonly Operation[]
}

export const conversionPath = "/convert"

const defineRule = (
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
  defineRule("BGPPeer", "bgppeers", "bgppeersvalidationwebhook", undefined, "v1beta2"),
  defineRule("IPAddressPool", "ipaddresspools", "ipaddresspoolvalidationwebhook"),
  defineRule("BGPAdvertisement", "bgpadvertisements", "bgpadvertisementvalidationwebhook"),
  defineRule("Community", "communities", "communityvalidationwebhook"),
  defineRule("BFDProfile", "bfdprofiles", "bfdprofilevalidationwebhook", ["CREATE", "DELETE"]),
  defineRule("L2Advertisement", "l2advertisements", "l2advertisementvalidationwebhook"),
  // Only warns. It is a webhook of its own, because a deletion must not fail while the controller is down.
  defineRule("IPAddressPool", "ipaddresspools", "ipaddresspooldeletionwebhook", ["DELETE"]),
]
