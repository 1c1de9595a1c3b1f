{{- define "selector" }}
app.kubernetes.io/name: metallb
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: metallb-controller}
spec:
  selector:
    matchLabels:
      {{- include "selector" . | nindent 6 }}
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        {{- include "selector" . | nindent 8 }}
        app.kubernetes.io/component: controller
    spec:
      serviceAccountName: metallb-controller
      terminationGracePeriodSeconds: 0
      securityContext: {runAsNonRoot: true, runAsUser: 65534, fsGroup: 65534}
      containers:
        - name: controller
          image: {{ index .Values "x-image" }}
          command: [/controller]
          args: [--port=9120, --log-level=info, --webhook-mode=enabled]
          env:
            - {name: METALLB_ML_SECRET_NAME, value: metallb-memberlist}
            - {name: METALLB_DEPLOYMENT, value: metallb-controller}
            - {name: METALLB_BGP_TYPE, value: frr-k8s}
          readinessProbe: {httpGet: {path: /readyz, port: 17472}, initialDelaySeconds: 10, periodSeconds: 1}
          volumeMounts: [{name: cert, mountPath: /tmp/k8s-webhook-server/serving-certs, readOnly: true}]
      volumes: [{name: cert, secret: {secretName: metallb-webhook-cert}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: metallb-speaker}
spec:
  updateStrategy: {{ toJson .Values.speaker.updateStrategy }}
  selector:
    matchLabels:
      {{- include "selector" . | nindent 6 }}
      app.kubernetes.io/component: speaker
  template:
    metadata:
      labels:
        {{- include "selector" . | nindent 8 }}
        app.kubernetes.io/component: speaker
      {{- if .Values.prometheus.scrapeAnnotations }}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "7472"}
      {{- end }}
    spec:
      serviceAccountName: metallb-speaker
      terminationGracePeriodSeconds: 0
      hostNetwork: true
      containers:
        - name: speaker
          image: {{ index .Values "x-image" | replace "v0.16.2" (.Values.speaker.image.tag | default "v0.16.2") }}
          resources: {{ toJson .Values.speaker.resources }}
          command: [/speaker]
          args: [--port=9120, --log-level=info]
          env:
            - {name: METALLB_NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: METALLB_HOST, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: METALLB_ML_BIND_ADDR, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: METALLB_ML_LABELS, value: "app.kubernetes.io/name=metallb,app.kubernetes.io/component=speaker"}
            - {name: METALLB_ML_BIND_PORT, value: "7946"}
            - {name: METALLB_ML_SECRET_KEY_PATH, value: /etc/ml_secret_key}
            - {name: METALLB_BGP_TYPE, value: frr-k8s}
            - {name: METALLB_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          readinessProbe: {httpGet: {path: /readyz, port: 17472, host: 127.0.0.1}, initialDelaySeconds: 10, periodSeconds: 1}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [NET_RAW]}
          volumeMounts:
            - {name: memberlist, mountPath: /etc/ml_secret_key}
            - {name: metallb-excludel2, mountPath: /etc/metallb}
      volumes:
        - {name: memberlist, secret: {secretName: metallb-memberlist}}
        - {name: metallb-excludel2, configMap: {name: metallb-excludel2, defaultMode: 256}}
