// The import direction of ARCHITECTURE.md, as rules. Types count as imports.

/** A module imports only modules that come after it. */
const modules = [
  "test/dev-cluster",
  "lab",
  "command/cli",
  "deploy",
  "command/ui",
  "command/admin",
  "daemon",
  "actors",
  "diagnosis",
  "decisions",
  "lab/api-server",
  "kubernetes",
  "cluster",
  "config",
  "supervision",
  "io",
  "protocols",
  "common",
]
/** Stricter rules: these modules import only the listed ones, and `common`. */
const allowed = {
  actors: ["diagnosis", "decisions", "cluster", "config", "supervision", "protocols"],
  diagnosis: ["decisions", "config", "protocols"],
  decisions: ["cluster", "config", "protocols"],
  "lab/api-server": ["kubernetes", "config", "protocols"],
  kubernetes: ["config", "protocols"],
  cluster: ["supervision", "protocols"],
  config: ["protocols"],
  supervision: [],
  io: ["protocols"],
}
/** The folders of kubernetes/client/, and those that each may import. */
const clientLayers = { connection: [], watch: ["connection"], writers: ["watch", "connection"], lease: ["connection"] }
const within = (folders) => `^(${folders.join("|")})/`
const only = (name, to, from, comment) => ({
  name,
  severity: "error",
  comment,
  from: { path: within(modules), pathNot: from },
  to: { path: to },
})

module.exports = {
  forbidden: [
    ...modules.map((name, index) => ({
      name: `import-order-of-${name}`,
      severity: "error",
      from: { path: within([name]) },
      to: {
        path: within([...modules, "command", "test"]),
        pathNot: within([name, "common", ...(allowed[name] ?? modules.slice(index))]),
      },
    })),
    ...Object.entries(clientLayers).map(([name, below]) => ({
      name: `import-order-of-client-${name}`,
      severity: "error",
      from: { path: `^kubernetes/client/${name}/` },
      to: { path: "^kubernetes/client/", pathNot: `^kubernetes/client/(${[name, ...below].join("|")})/` },
    })),
    {
      name: "api-server-shares-only-the-schema-checks",
      severity: "error",
      from: { path: "^lab/api-server/" },
      to: { path: "^kubernetes/", pathNot: "^kubernetes/schema/" },
    },
    {
      name: "nothing-imports-the-lab",
      severity: "error",
      comment: "The image holds no lab. The lab hands a daemon its outside world (daemon/machine.ts).",
      from: { pathNot: "^(lab/|test/|main\\.ts$)" },
      to: { path: "^lab/" },
    },
    {
      name: "tests-do-not-import-benchmarks",
      severity: "error",
      from: { path: "^test/", pathNot: "^test/bench/" },
      to: { path: "^test/bench/" },
    },
    {
      name: "actors-do-not-diagnose",
      severity: "error",
      comment:
        "Speakers return observations and share some messages with `troupe diagnose`. The command draws the conclusions.",
      from: { path: "^actors/" },
      to: { path: "^diagnosis/", pathNot: "^diagnosis/(observations|summary-line|session-error)\\.ts$" },
    },
    {
      name: "no-cycles",
      severity: "error",
      from: {},
      to: { circular: true, viaOnly: { dependencyTypesNot: ["type-only"] } },
    },
    {
      name: "no-cycles-of-types",
      severity: "error",
      comment: "supervision/: actor, context, children and kernel depend on each other",
      from: { pathNot: "^(supervision/|test/(?!dev-cluster/))" },
      to: { circular: true },
    },
    only(
      "whole-announcer-only-where-it-is-composed",
      "^actors/announcer/state\\.ts$",
      "^actors/announcer/(announcer|evaluate|publish|status|drain-status)\\.ts$",
      "every other function is given the parts of the state that it needs",
    ),
    only(
      "nact-only-in-supervision",
      "node_modules/nact",
      "^supervision/",
      "supervision/ subclasses nact's Actor; no other module imports it",
    ),
    only(
      "ioredis-only-in-the-witness",
      "node_modules/ioredis",
      "^daemon/witness/redis-store\\.ts$",
      "The Redis client is loaded only if --witness is set. Other modules use an interface.",
    ),
    only("koffi-only-in-io", "node_modules/koffi", "^io/", "system calls live in one module"),
    only(
      "client-only-in-kubernetes",
      "node_modules/@kubernetes",
      "^kubernetes/",
      "other modules get its types from kubernetes/objects.ts",
    ),
  ],
  options: {
    doNotFollow: { path: "node_modules" },
    exclude: { path: "^(app|docs|dist|coverage)/" },
    tsPreCompilationDeps: true,
    parser: "swc",
    skipAnalysisNotInRules: true,
    enhancedResolveOptions: {
      extensions: [".ts", ".mjs", ".js"],
      exportsFields: ["exports"],
      conditionNames: ["import", "node"],
    },
  },
}
