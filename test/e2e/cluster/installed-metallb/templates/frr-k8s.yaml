# The release owns frr-k8s, so Helm deletes it unless the next chart has it. These Pods only wait.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: metallb-frr-k8s
  labels: {helm.sh/chart: frr-k8s-0.0.0}
spec:
  selector: {matchLabels: {app: frr-k8s}}
  template:
    metadata: {labels: {app: frr-k8s}}
    spec:
      hostNetwork: true
      terminationGracePeriodSeconds: 0
      containers: [{name: frr, image: "troupe.invalid/pause:1"}]
---
# It has no label of its chart.
apiVersion: v1
kind: Service
metadata:
  name: frr-k8s-webhook-service
  labels: {app: frr-k8s}
spec:
  ports: [{port: 443}]
