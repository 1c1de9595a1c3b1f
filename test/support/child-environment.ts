const inherited = ["PATH", "NODE_COMPILE_CACHE", "NODE_V8_COVERAGE"]

/** Environment variables for a child process that must not see the user's settings, such as KUBECONFIG. */
export const childEnvironment = Object.fromEntries(inherited.map((name) => [name, process.env[name]]))
