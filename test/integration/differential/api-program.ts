import { readFileSync, writeFileSync } from "node:fs"
import { startEmbeddedApi } from "../../../lab/api-server/index.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import { node } from "../../support/cli/small-cluster.ts"
import { kubeconfig } from "../../support/kubernetes/client/fake-api.ts"

// Usage: api-program.ts OBJECTS KUBECONFIG. Serves the objects of a JSON file, and writes the kubeconfig when it is ready.
// SIGUSR2 puts the node into maintenance.
const [objects = "", file = ""] = process.argv.slice(2)
const server = await startEmbeddedApi({ listen: [{}], definitions: crds })
for (const object of JSON.parse(readFileSync(objects, "utf8"))) server.objects.put(object)
const status = { conditions: [{ type: "MaintenanceInProgress", status: "True" }] }
process.on("SIGUSR2", () => server.objects.put({ ...node("n1", { group: "a" }), status }))
writeFileSync(file, kubeconfig(server.url))
