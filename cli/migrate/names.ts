import { ConversionError } from "./read.ts"

/** Converts the names in a legacy MetalLB ConfigMap (before 0.13) to valid Kubernetes object names. */
export class NameSanitizer {
  /** One message for each pool or BFD profile that had to be renamed, worded as in MetalLB's conversion tool. */
  readonly changes: string[] = []

  /**
   * Converts a name from MetalLB's legacy ConfigMap to a Kubernetes object name, as MetalLB's conversion tool does.
   * @throws {ConversionError} if the name contains no letter.
   */
  sanitize(kind: "IpAddressPool" | "BFDProfile", name: string): string {
    if (/^[a-z][-a-z0-9]{0,61}[a-z0-9]$/.test(name)) return name
    const plain = name.slice(0, 63).toLowerCase().replaceAll("_", "-")
    const start = plain.search(/[a-z]/)
    if (start < 0) throw new ConversionError(`failed to make ${kind} K8S compatible: ${name}`)
    const result = plain.slice(start)
    const message = `Changing ${kind} name from: ${name} to: ${result}`
    if (result !== name && !this.changes.includes(message)) this.changes.push(message)
    return result
  }
}
