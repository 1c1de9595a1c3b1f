import { stringify } from "yaml"
import type { CustomResourceDefinition } from "./kind.ts"

/** Renders a CRD as its file in `deploy/crds/`. */
export function formatCrdYaml(definition: CustomResourceDefinition): string {
  const body = stringify(definition, { lineWidth: 120, aliasDuplicateObjects: false })
  return `# Generated from kubernetes/resources by \`npm run generate\`. Do not edit.\n${body}`
}
