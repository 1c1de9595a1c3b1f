import { readFileSync } from "node:fs"

const sources = ["/sys/class/dmi/id/sys_vendor", "/sys/class/dmi/id/product_name", "/sys/hypervisor/type"]
const hypervisors = /qemu|kvm|vmware|virt|xen|bochs|parallels|bhyve|openstack|nutanix|amazon ec2|google compute/i

function readText(file: string): string {
  try {
    return readFileSync(file, "utf8")
  } catch {
    // Many machines have no DMI.
    return ""
  }
}

/** Returns true if something shows that the machine is no guest, and neither the processors nor DMI name a hypervisor. */
export function isPhysicalMachine(read = readText): boolean {
  const processors = read("/proc/cpuinfo")
  if (/^flags\b.* hypervisor\b/m.test(processors) || sources.some((file) => hypervisors.test(read(file)))) return false
  if (/^flags\b/m.test(processors)) return true
  // Only x86 has that flag. Elsewhere, a board has a model, and the kernel offers KVM only if it may be the hypervisor itself.
  const model = /^Model\s*:(.*)/m.exec(processors)?.[1]
  return model === undefined ? read("/sys/class/misc/kvm/dev") !== "" : !hypervisors.test(model)
}
