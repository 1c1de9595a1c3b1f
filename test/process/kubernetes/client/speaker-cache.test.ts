import test from "ava"
import { createClusterApi } from "../../../../kubernetes/client/cluster-api.ts"
import {
  endpointSliceCollection,
  namespaceCollection,
  serviceCollection,
} from "../../../../kubernetes/client/connection/collections.ts"
import { connectTo, fakeApi, memoryLog } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

test("a speaker gets a Service and its endpoints only once it is a LoadBalancer, and then until they are deleted", async (t) => {
  const fake = await fakeApi()
  const metadata = { name: "web", namespace: "shop", labels: { "kubernetes.io/service-name": "web" } }
  fake.put(serviceCollection.path, { metadata, spec: { type: "ClusterIP" } })
  fake.put(endpointSliceCollection.path, { metadata, endpoints: [{ addresses: ["10.0.0.1"] }] })
  const cluster = await connectTo(fake)
  const api = createClusterApi(cluster, {
    namespace: "metallb-system",
    log: memoryLog(),
    isSpeaker: true,
  })

  const events: unknown[] = []
  api.watch(
    { services: true, endpoints: true },
    {
      synced: () => events.push("synced"),
      service: (_, service) => events.push(service?.type ?? "deleted"),
      endpoints: (_, { endpoints }) => events.push(endpoints.length),
    },
  )
  await until(() => events.includes("synced"), "the first lists")

  for (const type of ["LoadBalancer", "NodePort"]) fake.put(serviceCollection.path, { metadata, spec: { type } })
  fake.remove(serviceCollection.path, "web")
  await until(() => events.includes("deleted"), "the deletion of the Service")
  fake.remove(endpointSliceCollection.path, "web")
  await until(() => events.includes(0), "the deletion of the slice")
  t.deepEqual(events, ["synced", "LoadBalancer", 1, "NodePort", "deleted", 0])

  await api.stop()
  await cluster.close()
  await fake.close()
})

test("a speaker reads no Namespaces, which only the controller needs", async (t) => {
  const fake = await fakeApi()
  fake.put(namespaceCollection.path, { metadata: { name: "shop" } })
  const cluster = await connectTo(fake)
  async function readNamespaces(isSpeaker: boolean) {
    const api = createClusterApi(cluster, { namespace: "metallb-system", log: memoryLog(), isSpeaker })
    let names: readonly string[] | undefined
    api.watch(
      { configuration: true },
      { synced() {}, configuration: ({ namespaces }) => (names = namespaces.map(({ name }) => name)) },
    )
    await until(() => names, "the configuration")
    await api.stop()
    return names
  }

  t.deepEqual([await readNamespaces(true), await readNamespaces(false)], [[], ["shop"]])
  await cluster.close()
  await fake.close()
})
