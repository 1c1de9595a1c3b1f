import { backUpServiceIpAssignments, restoreServiceIpReservationsFromBackup } from "../../admin/addresses.ts"
import { type ClusterSelectionOptions, withClusterClient } from "../../admin/connect/cluster.ts"
import { readManifestFileContents } from "../../admin/manifests/sources.ts"
import { exitCode } from "../../common/exit-code.ts"
import { print } from "../../common/output.ts"
import { UserError } from "../../common/user-error.ts"
import { formatIpReservationsByService, parseIpReservationsByService } from "../../config/address-records.ts"

interface AddressesOptions extends ClusterSelectionOptions {
  readonly troupeNamespace: string
}

/**
 * Runs `troupe addresses export` and returns the exit code.
 * @throws {UserError} if the cluster cannot be read.
 */
export async function runExportServiceIpsCommand(options: AddressesOptions): Promise<number> {
  const records = await withClusterClient(options, (cluster) =>
    backUpServiceIpAssignments(cluster, options.troupeNamespace),
  )
  print(`# SERVICE ADDRESSES [RELEASED]\n${formatIpReservationsByService(records)}`.trimEnd())
  return exitCode.ok
}

/**
 * Runs `troupe addresses import` and returns the exit code.
 * @throws {UserError} if the file is invalid, or the cluster cannot be updated.
 */
export async function runImportServiceIpsCommand(
  options: AddressesOptions & { readonly filename: string },
): Promise<number> {
  const [source] = await readManifestFileContents([options.filename], false)
  const { name, text } = source ?? { name: options.filename, text: "" }
  const { records, invalidLines } = parseIpReservationsByService(text)
  if (invalidLines.length > 0)
    throw new UserError(
      `${name}:${invalidLines[0]}: Expected NAMESPACE/NAME ADDRESS[,ADDRESS] [TIME]. Nothing was imported.`,
    )
  if (records.size === 0) throw new UserError(`${name} contains no assignments.`)
  const skipped = await withClusterClient(options, (cluster) =>
    restoreServiceIpReservationsFromBackup(cluster, options.troupeNamespace, records, Date.now()),
  )
  print([...skipped, `Imported ${records.size - skipped.length} of ${records.size} assignments.`].join("\n"))
  return skipped.length === 0 ? exitCode.ok : exitCode.failed
}
