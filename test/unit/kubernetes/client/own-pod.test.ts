import test from "ava"
import { err, ok } from "../../../../common/result.ts"
import type { ApiClient } from "../../../../kubernetes/client/connection/api-client.ts"
import { toResponseFailure } from "../../../../kubernetes/client/connection/failure.ts"
import { parseSpeakerPod } from "../../../../kubernetes/client/watch/parse/cluster.ts"
import { isInRollout, watchPodDeletion } from "../../../../kubernetes/client/writers/own-pod.ts"
import type { ClusterHandlers } from "../../../../config/cluster-api.ts"

test("a speaker knows from its watch that its Pod is deleted, although the API server does not answer", async (t) => {
  const cluster = { request: async () => err({ kind: "timeout" }) } as unknown as ApiClient
  let handlers: ClusterHandlers | undefined
  const isDeleted = watchPodDeletion(
    cluster,
    {
      watch(_, on) {
        handlers = on
        return { stop() {} }
      },
    },
    { namespace: "metallb-system", name: "own", labelSelector: "component=speaker" },
  )
  for (const name of ["other", "own"]) {
    t.is(await isDeleted(), undefined)
    const pod = { metadata: { name, deletionTimestamp: "2026-01-01T00:00:00Z" }, status: { podIP: "192.0.2.11" } }
    handlers?.speakerPods?.([parseSpeakerPod(pod) ?? []].flat())
  }
  t.true(await isDeleted())
})

test("a Pod that the API server no longer has is deleted, although the watch has not shown it", async (t) => {
  const cluster = { request: async () => err(toResponseFailure(404, "", undefined)) }
  const own = { namespace: "metallb-system", name: "own", labelSelector: "component=speaker" }
  t.true(await watchPodDeletion(cluster, { watch: () => ({ stop() {} }) }, own)())
})

test("a Pod is in a rollout only while its DaemonSet has an older Pod of another revision", async (t) => {
  const pod = (day: number, uid = "speakers") => ({
    metadata: {
      labels: { "controller-revision-hash": `day-${day}` },
      ownerReferences: [{ uid }],
      creationTimestamp: `2026-01-0${day}T00:00:00Z`,
    },
  })
  const ask = (list: object) =>
    isInRollout(
      { request: async ({ verb }: { verb: string }) => (verb === "get" ? ok(pod(2)) : list) } as unknown as ApiClient,
      {
        namespace: "metallb-system",
        name: "own",
      },
    )
  t.true(await ask(ok({ items: [pod(1)] })))
  t.false(await ask(ok({ items: [pod(3), pod(1, "frr-k8s")] })))
  t.is(await ask(err({ kind: "unreachable" })), undefined)
})
