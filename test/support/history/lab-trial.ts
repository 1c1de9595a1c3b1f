// The judge of the dashboard in a lab, with faults that a seed draws.
import type { ExecutionContext } from "ava"
import * as actions from "../../../lab/actions.ts"
import { getTestLabNode, startTestLab, type TestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { simulate } from "../../../supervision/simulator/environment.ts"
import { debugStatus } from "../lab/speaker-status.ts"
import { deleteSharer, endSessions, type Fault, judgeDashboard, reuseAddress, setStage, type Stage } from "./judge.ts"

export type LabFault = (stage: Stage, node: string, lab: TestLab) => Fault

/** These settle within seconds. */
export const quickFaults: readonly LabFault[] = [endSessions, deleteSharer, reuseAddress]

export const cutGossip: LabFault = (_, node, lab) => {
  const cut = (isCut: boolean) => lab.network.cutGossip(getTestLabNode(lab.layout, node), isCut)
  const count = (speakers: number) =>
    pollUntil("waiting for gossip", 120_000, async () => (await debugStatus(lab, node))?.speakers === speakers)
  return {
    title: `the gossip of ${node} is cut`,
    fail: () => cut(true).then(() => count(1)),
    mend: () => cut(false).then(() => count(lab.layout.nodes.length)),
  }
}

export const cutPower: LabFault = (_, node, lab) => ({
  title: `${node} loses power`,
  fail: () => actions.powerOff(lab, node),
  mend: () => actions.powerOn(lab, node),
  loss: { node },
})

/** Draws from a seed. */
export function createDice(seed: number) {
  const { random } = simulate(seed).environment("dice")
  const shuffle = <T>(items: readonly T[]): readonly T[] =>
    items
      .map((item) => ({ item, rank: random.u32() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ item }) => item)
  return { shuffle, pick: <T>(items: readonly T[]): T => shuffle(items)[0] as T }
}

interface Trial {
  readonly nodes: number
  readonly faults: readonly LabFault[]
  readonly dice: ReturnType<typeof createDice>
  /** If true, the last fault stays. */
  readonly isCutShort?: boolean
}

/** The command reads a lab's kubeconfig once in a process, so each lab needs its own name. */
let labs = 0

export async function runTrial(t: ExecutionContext, trial: Trial): Promise<void> {
  const layout = createLabLayout(`judge${process.pid}-${labs++}`, trial.nodes)
  const lab = await startTestLab(layout, { report: () => undefined })
  t.teardown(() => lab.stop())
  const stage: Stage = {
    ...lab,
    place: { lab: layout.name },
    apply: (object) => lab.kube.apply(object),
    remove: (object) => lab.kube.remove(object),
    log: t.log,
  }
  await setStage(stage)
  await actions.waitForConvergence(lab)

  const faults = trial.faults.map((define, i): Fault => {
    const fault = define(stage, trial.dice.pick(layout.nodes).name, lab)
    const { mend: _, ...lasting } = fault
    return trial.isCutShort && i === trial.faults.length - 1 ? lasting : fault
  })
  const { shown, truth, isKnown } = await judgeDashboard(stage, faults)
  t.deepEqual(shown, truth)
  t.true(isKnown)
}
