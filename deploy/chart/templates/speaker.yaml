{{- if .Values.speaker.enabled }}
{{- $scope := dict "root" . "of" "speaker" }}
{{- $speaker := .Values.speaker }}
{{- $witness := $speaker.witness }}
{{- $frr := $speaker.frr.enabled }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "troupe.fullName" . }}-speaker
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "troupe.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
    {{- range $label, $value := $speaker.labels }}
    {{ $label }}: {{ $value | quote }}
    {{- end }}
spec:
  revisionHistoryLimit: {{ toJson $speaker.revisionHistoryLimit }}
  {{- with $speaker.updateStrategy }}
  updateStrategy:
    {{- /* Helm merges the default in, and Kubernetes refuses the details of another strategy. */}}
    {{- toYaml (eq .type "OnDelete" | ternary (omit . "rollingUpdate") .) | nindent 4 }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "troupe.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: speaker
  template:
    metadata:
      {{- include "troupe.podMetadata" $scope | nindent 6 }}
    spec:
      serviceAccountName: {{ include "troupe.speakerAccount" . }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      terminationGracePeriodSeconds: 5
      {{- if $frr }}
      # The speaker signals the reloader.
      shareProcessNamespace: true
      {{- end }}
      {{- include "troupe.podFields" $scope | trim | nindent 6 }}
      tolerations:
        # A drained node still needs its speaker, also after an upgrade.
        - key: troupe.dev/drain
          operator: Exists
        {{- if or $speaker.tolerateMaster .Values.apiServer.address }}
        - key: node-role.kubernetes.io/master
          operator: Exists
          effect: NoSchedule
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
          effect: NoSchedule
        {{- end }}
        {{- if .Values.apiServer.address }}
        # The servers of k3s and RKE2 often have this taint.
        - key: CriticalAddonsOnly
          operator: Exists
        {{- end }}
        {{- with $speaker.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if $frr }}
      initContainers:
        {{- include "troupe.frrInitContainer" . | nindent 8 }}
      {{- end }}
      containers:
        - name: speaker
          image: {{ include "troupe.image" $scope }}
          {{- with $speaker.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          {{- with $speaker.command }}
          command: [{{ . | quote }}]
          {{- end }}
          args:
            {{- include "troupe.sharedArguments" $scope | nindent 12 }}
            {{- if $speaker.wanConfig }}
            - --ml-wan-config
            {{- end }}
            {{- if $speaker.ignoreExcludeLB }}
            - --ignore-exclude-lb
            {{- end }}
            {{- if ne (join "," $speaker.lastResortTaints) "ToBeDeletedByClusterAutoscaler" }}
            - --last-resort-taints={{ join "," $speaker.lastResortTaints }}
            {{- end }}
            {{- if $speaker.detectionTime }}
            - --detection-time={{ $speaker.detectionTime }}
            {{- end }}
            {{- if not (has (toString $speaker.layer2.restartTime) (list "60s" "" "<nil>")) }}
            - --restart-time={{ $speaker.layer2.restartTime }}
            {{- end }}
            {{- if not $speaker.layer2.liveness }}
            - --layer2-liveness=false
            {{- end }}
            {{- if $speaker.layer2.bypassTc }}
            - --heartbeats-bypass-tc
            {{- end }}
            {{- if ne $speaker.layer2.conflicts "defend" }}
            - --layer2-conflicts={{ $speaker.layer2.conflicts }}
            {{- end }}
            {{- with $speaker.layer2.maxPacketsPerSecond }}
            - --layer2-max-packets-per-second={{ . }}
            {{- end }}
            {{- with $speaker.gratuitousARPInterval | int }}
            - --gratuitous-arp-interval={{ . }}
            {{- end }}
            {{- if include "troupe.hasDraining" . }}
            - --connection-draining{{ if not ($speaker.connectionDraining).enabled }}=auto{{ end }}
            {{- end }}
            {{- if eq (toString $speaker.avoidDeadNodes) "false" }}
            - --avoid-dead-nodes=false
            {{- end }}
            {{- if eq (toString $speaker.answerPing) "false" }}
            - --answer-ping=false
            {{- end }}
            {{- if .Values.apiServer.address }}
            {{- with .Values.apiServer.ports }}
            - --api-server-ports={{ join "," . }}
            {{- end }}
            {{- with .Values.apiServer.bgpAdvertisement }}
            - --api-server-advertisement={{ . }}
            {{- end }}
            {{- end }}
            {{- with $witness.url }}
            - {{ printf "--witness=%s" . | quote }}
            - {{ printf "--witness-prefix=%s" $witness.prefix | quote }}
            {{- if $witness.passwordSecret.name }}
            - --witness-password-file=/etc/troupe/witness/password
            {{- end }}
            {{- if $witness.caSecret.name }}
            - --witness-ca-file=/etc/troupe/witness/ca.crt
            {{- end }}
            {{- end }}
            {{- if .Values.frrk8s.secretPassthrough }}
            - --frrk8s-secret-passthrough
            {{- end }}
            {{- if and $frr $speaker.bgpDebounceTimeout }}
            - --bgp-debounce-timeout={{ $speaker.bgpDebounceTimeout }}
            {{- end }}
            {{- with $speaker.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: METALLB_NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: METALLB_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: METALLB_HOST
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            {{- if $frr }}
            - name: METALLB_BGP_TYPE
              value: frr
            {{- else if .Values.frrk8s.external }}
            - name: METALLB_BGP_TYPE
              value: frr-k8s
            {{- end }}
            {{- if .Values.frrk8s.namespace }}
            - name: FRRK8S_NAMESPACE
              value: {{ .Values.frrk8s.namespace | quote }}
            {{- else if and (not .Values.frrk8s.external) (include "troupe.takesOverSessions" .) }}
            - name: FRRK8S_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- end }}
            {{- if $speaker.memberlist.enabled }}
            - name: METALLB_ML_BIND_ADDR
              {{- with $speaker.memberlist.mlBindAddrOverride }}
              value: {{ . | quote }}
              {{- else }}
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
              {{- end }}
            - name: METALLB_ML_BIND_PORT
              value: {{ $speaker.memberlist.mlBindPort | quote }}
            - name: METALLB_ML_LABELS
              value: app.kubernetes.io/name={{ include "troupe.name" . }},app.kubernetes.io/component=speaker
            - name: METALLB_ML_SECRET_KEY_PATH
              value: {{ $speaker.memberlist.mlSecretKeyPath }}
            - name: METALLB_ML_SECRET_NAME
              value: {{ include "troupe.gossipSecretName" . }}
            {{- end }}
            {{- with $speaker.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: metricshttps
              containerPort: {{ .Values.prometheus.metricsPort }}
            {{- if $speaker.memberlist.enabled }}
            - name: memberlist-tcp
              containerPort: {{ $speaker.memberlist.mlBindPort }}
            - name: memberlist-udp
              containerPort: {{ $speaker.memberlist.mlBindPort }}
              protocol: UDP
            {{- end }}
          {{- include "troupe.probes" $scope | trim | nindent 10 }}
          {{- include "troupe.podResources" $scope | nindent 10 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            {{- if $frr }}
            {{- /* The reloader and FRR's sockets belong to root and to FRR's own user. */}}
            {{- include "troupe.asRoot" . | nindent 12 }}
            {{- end }}
            capabilities:
              drop: [ALL]
              add:
                - NET_RAW
                {{- if $frr }}
                - DAC_OVERRIDE
                {{- end }}
                {{- if or $speaker.routeImport .Values.apiServer.address (include "troupe.hasDraining" .) }}
                - NET_ADMIN
                {{- end }}
                {{- if $speaker.realtimePriority }}
                - SYS_NICE
                {{- end }}
                {{- if $speaker.listen }}
                - NET_BIND_SERVICE
                {{- end }}
          volumeMounts:
            {{- if $speaker.memberlist.enabled }}
            - name: memberlist
              mountPath: {{ $speaker.memberlist.mlSecretKeyPath }}
              readOnly: true
            {{- end }}
            {{- if $speaker.excludeInterfaces.enabled }}
            - name: metallb-excludel2
              mountPath: /etc/metallb
              readOnly: true
            {{- end }}
            - name: memberlist-config
              mountPath: /etc/metallb/memberlist
              readOnly: true
            - name: history
              mountPath: /var/lib/troupe
            {{- if include "troupe.metricsSecret" $scope }}
            - name: metrics-certs
              mountPath: /etc/metrics
              readOnly: true
            {{- end }}
            {{- if include "troupe.witnessFiles" . }}
            - name: witness
              mountPath: /etc/troupe/witness
              readOnly: true
            {{- end }}
            {{- if $frr }}
            - name: frr-sockets
              mountPath: /var/run/frr
            - name: reloader
              mountPath: /etc/frr_reloader
            {{- end }}
        {{- if $frr }}
        {{- include "troupe.frrContainers" . | nindent 8 }}
        {{- end }}
        {{- with $speaker.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- if $speaker.memberlist.enabled }}
        - name: memberlist
          secret:
            secretName: {{ include "troupe.gossipSecretName" . }}
            optional: true
        {{- end }}
        {{- if $speaker.excludeInterfaces.enabled }}
        - name: metallb-excludel2
          configMap:
            name: metallb-excludel2
        {{- end }}
        - name: memberlist-config
          configMap:
            name: metallb-memberlist-config
            optional: true
        - name: history
          {{- with $speaker.historyDirectory }}
          hostPath:
            path: {{ . }}
            type: Directory
          {{- else }}
          emptyDir: {}
          {{- end }}
        {{- with include "troupe.metricsSecret" $scope }}
        - name: metrics-certs
          secret:
            secretName: {{ . }}
            optional: true
        {{- end }}
        {{- with include "troupe.witnessFiles" . }}
        - name: witness
          projected:
            sources:
              {{- . | trim | nindent 14 }}
        {{- end }}
        {{- if $frr }}
        {{- include "troupe.frrVolumes" . | nindent 8 }}
        {{- end }}
{{- end }}

{{- /* Password and certificates of the witness, as sources of a projected volume. Empty where neither is given. */}}
{{- define "troupe.witnessFiles" -}}
{{- with .Values.speaker.witness -}}
{{- if .url -}}
{{- range $path, $secret := dict "password" .passwordSecret "ca.crt" .caSecret }}
{{- if $secret.name }}
- secret:
    name: {{ $secret.name }}
    optional: true
    items:
      - key: {{ $secret.key }}
        path: {{ $path }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
