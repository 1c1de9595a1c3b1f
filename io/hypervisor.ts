import { readFileSync } from "node:fs"

const sources = ["/sys/class/dmi/id/sys_vendor", "/sys/class/dmi/id/product_name", "/sys/hypervisor/type"]
const hypervisors = /qemu|kvm|vmware|virtual|xen|bochs|parallels|bhyve|openstack|nutanix|amazon ec2|google compute/i

function readText(file: string): string {
  try {
    return readFileSync(file, "utf8")
  } catch {
    // Many machines have no DMI.
    return ""
  }
}

/** Returns true if the processors can be read, and neither they nor DMI name a hypervisor. */
export function isPhysicalMachine(read = readText): boolean {
  const processors = read("/proc/cpuinfo")
  if (processors === "" || /^flags\b.* hypervisor\b/m.test(processors)) return false
  return !sources.some((file) => hypervisors.test(read(file)))
}
