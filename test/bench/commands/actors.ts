// The actor tree of a stand-in. Like a daemon's, it has an actor for each Service.
import type { ActorTreeNode } from "../../../supervision/introspection.ts"
import type { ActorSystem } from "../../../supervision/system.ts"

const buildActor = (path: string, kind: string, children: readonly ActorTreeNode[] = []): ActorTreeNode => ({
  path,
  kind,
  thread: "main",
  uid: 1,
  status: "running",
  mailbox: { length: 0, capacity: 1_000, refused: 0 },
  handled: 1,
  restarts: 0,
  children,
})

export function buildActorSystem(component: "controller" | "speaker", services: readonly string[]): ActorSystem {
  const [parent, kind] = component === "speaker" ? ["announcer", "announced-service"] : ["allocator", "service"]
  const path = `/${component}/${parent}`
  return {
    counters: () => ({ deadLetters: 0, restarts: 0, actors: services.length + 3, messages: services.length }),
    async snapshot() {
      const leaves = services.map((key) => buildActor(`${path}/${key.replace("/", "~")}`, kind))
      return buildActor("/", "root", [buildActor(`/${component}`, component, [buildActor(path, parent, leaves)])])
    },
  } as ActorSystem
}
