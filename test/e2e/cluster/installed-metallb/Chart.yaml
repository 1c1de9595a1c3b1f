# Imitates an installed MetalLB: its names, labels, selectors, Pod settings and CRDs, including those of frr-k8s. It runs
# Troupe's image, so that no other is needed. The test adds the CRDs of deploy/crds.
apiVersion: v2
name: metallb
version: 0.0.0
appVersion: v0.0.0
