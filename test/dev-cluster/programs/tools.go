//go:build tools

// Helm is built from this module, too: this import keeps its requirements in go.mod.
package main

import _ "helm.sh/helm/v3/cmd/helm"
