import { exportAddresses, importAddresses } from "../../admin/addresses.ts"
import { type ClusterOptions, withCluster } from "../../admin/connect/cluster.ts"
import { readManifestSources } from "../../admin/manifests/sources.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { print, printError } from "../../../common/output.ts"
import { UserError } from "../../../common/user-error.ts"
import { formatAddressRecords, readBackup } from "../../../config/address-records.ts"

interface AddressesOptions extends ClusterOptions {
  readonly troupeNamespace: string
}

/**
 * Runs `troupe addresses export` and returns the exit code.
 * @throws {UserError} if the cluster cannot be read.
 */
export async function runExportCommand(options: AddressesOptions): Promise<number> {
  const records = await withCluster(options, (cluster) => exportAddresses(cluster, options.troupeNamespace))
  print(`# SERVICE ADDRESSES [RELEASED]\n${formatAddressRecords(records)}`.trimEnd())
  return exitCode.ok
}

/**
 * Runs `troupe addresses import` and returns the exit code.
 * @throws {UserError} if the file is invalid, or the cluster cannot be updated.
 */
export async function runImportCommand(options: AddressesOptions & { readonly filename: string }): Promise<number> {
  const [source] = await readManifestSources([options.filename], false)
  const { name, text } = source ?? { name: options.filename, text: "" }
  const backup = readBackup(text)
  if (!backup.ok) throw new UserError(`${name}:${backup.error.line}: ${backup.error.text}. Nothing was imported.`)
  const { records, skippedLines } = backup.value
  if (records.size === 0) throw new UserError(`${name} contains no assignments.`)
  if (skippedLines.length > 0)
    printError(
      `Warning: a later release has written ${name}. Lines are skipped, the first of them line ${skippedLines[0]}.`,
    )
  const { skipped } = await withCluster(options, (cluster) =>
    importAddresses(cluster, options.troupeNamespace, records, Date.now()),
  )
  print([...skipped, `Imported ${records.size - skipped.length} of ${records.size} assignments.`].join("\n"))
  return skipped.length === 0 ? exitCode.ok : exitCode.failed
}
