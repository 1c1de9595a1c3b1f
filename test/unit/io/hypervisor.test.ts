import test from "ava"
import { isPhysicalMachine } from "../../../io/hypervisor.ts"

test("a machine is physical only if neither its processor nor DMI names a hypervisor", (t) => {
  const judge = (cpuinfo: string, product: string) =>
    isPhysicalMachine((file) => (file.endsWith("cpuinfo") ? cpuinfo : file.endsWith("product_name") ? product : ""))
  t.true(judge("flags\t\t: fpu vmx lm\n", "PowerEdge R640\n"))
  t.true(judge("Features\t: fp asimd\n", ""), "a Raspberry Pi has no DMI")
  t.false(judge("flags\t\t: fpu hypervisor lm\n", ""))
  t.false(judge("Features\t: fp asimd\n", "KVM Virtual Machine\n"))
  t.false(judge("", ""))
})
