# Stands for an installed MetalLB: its names, labels, selectors, settings of Pods and definitions, frr-k8s' included. Troupe's
# image runs in it, so that no other is needed. The test adds the definitions of deploy/crds.
apiVersion: v2
name: metallb
version: 0.0.0
appVersion: v0.0.0
