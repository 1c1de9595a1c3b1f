/** The HTTP method of each Kubernetes verb. */
export const httpMethodsByVerb = {
  get: "GET",
  list: "GET",
  watch: "GET",
  create: "POST",
  update: "PUT",
  patch: "PATCH",
  delete: "DELETE",
} as const

export type Verb = keyof typeof httpMethodsByVerb
