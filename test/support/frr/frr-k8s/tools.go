//go:build tools

// frr-k8s is built from this module: these imports keep its requirements in go.mod.
package main

import (
	_ "github.com/metallb/frr-k8s/cmd/frr-k8s-controller"
	_ "github.com/metallb/frr-k8s/cmd/status"
)
