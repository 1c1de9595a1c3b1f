//go:build tools

// Helm and kubectl are built from this module, too: these imports keep their requirements in go.mod.
package main

import (
	_ "helm.sh/helm/v3/cmd/helm"
	_ "k8s.io/kubernetes/cmd/kubectl"
)
