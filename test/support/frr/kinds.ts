/** Minimal CRDs of frr-k8s, with their defaults. */
const open = { type: "object", "x-kubernetes-preserve-unknown-fields": true } as const
const allowed = { ...open, properties: { mode: { type: "string", default: "filtered" } } }
const neighbor = {
  ...open,
  properties: {
    disableMP: { type: "boolean", default: false },
    dualStackAddressFamily: { type: "boolean", default: false },
    toAdvertise: { ...open, properties: { allowed } },
  },
}
const router = { ...open, properties: { neighbors: { type: "array", items: neighbor } } }
const bgp = { ...open, properties: { routers: { type: "array", items: router } } }
const spec = { ...open, properties: { bgp } }

const definition = (plural: string, kind: string, scope: "Namespaced" | "Cluster") => ({
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: `${plural}.frrk8s.metallb.io` },
  spec: {
    group: "frrk8s.metallb.io",
    names: { kind, listKind: `${kind}List`, plural, singular: kind.toLowerCase() },
    scope,
    versions: [
      {
        name: "v1beta1",
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: "object", properties: { spec, status: open } } },
      },
    ],
  },
})

export const frrK8sDefinitions = [
  definition("frrconfigurations", "FRRConfiguration", "Namespaced"),
  definition("bgpsessionstates", "BGPSessionState", "Namespaced"),
  definition("frrk8sconfigurations", "FRRK8sConfiguration", "Namespaced"),
  definition("frrnodestates", "FRRNodeState", "Cluster"),
]
