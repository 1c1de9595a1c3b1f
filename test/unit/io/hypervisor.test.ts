import test from "ava"
import { isPhysicalMachine } from "../../../io/hypervisor.ts"

test("a machine is physical only if neither its processor nor DMI names a hypervisor", (t) => {
  const judge = (cpuinfo: string, product: string) =>
    isPhysicalMachine((file) => (file.endsWith("cpuinfo") ? cpuinfo : file.endsWith("product_name") ? product : ""))
  t.true(judge("flags\t\t: fpu vmx lm\n", "PowerEdge R640\n"))
  t.false(judge("flags\t\t: fpu hypervisor lm\n", ""))
  t.false(judge("Features\t: fp asimd\n", "KVM Virtual Machine\n"))
  t.false(judge("", ""))
})

test("without the flag of x86, a machine is physical only if it has a board's model or offers KVM", (t) => {
  const judge = (files: Record<string, string>, model = "") =>
    isPhysicalMachine((file) =>
      file.endsWith("cpuinfo") ? `Features\t: fp asimd\n${model}` : (files[file.split("/").at(-1) ?? ""] ?? ""),
    )
  t.true(judge({}, "Model\t\t: Raspberry Pi 5 Model B\n"))
  t.true(judge({ sys_vendor: "Ampere", dev: "10:232\n" }))
  t.false(judge({}))
  t.false(judge({ sys_vendor: "Alibaba Cloud" }))
  t.false(judge({ sys_vendor: "KubeVirt", dev: "10:232\n" }), "nested virtualization")
  t.false(judge({}, "Model\t\t: linux,dummy-virt\n"))
})
