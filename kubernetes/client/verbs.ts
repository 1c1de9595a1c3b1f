/** The HTTP method of each Kubernetes verb. */
export const httpMethodsByKubernetesVerb = {
  get: "GET",
  list: "GET",
  watch: "GET",
  create: "POST",
  update: "PUT",
  patch: "PATCH",
  delete: "DELETE",
} as const

export type ApiVerb = keyof typeof httpMethodsByKubernetesVerb
