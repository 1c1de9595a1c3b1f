# A speaker runs on each node and announces addresses from there, by ARP and NDP or by BGP.
# Names, labels and the selector are MetalLB's, so that `kubectl apply` replaces an installed MetalLB in place.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: speaker
  namespace: metallb-system
  labels:
    app: metallb
    component: speaker
spec:
  revisionHistoryLimit: 10
  # One node at a time: its addresses move to other nodes before its speaker ends.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
  selector:
    matchLabels:
      app: metallb
      component: speaker
  template:
    metadata:
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/scheme: https
        prometheus.io/port: "9120"
      labels:
        app: metallb
        component: speaker
    spec:
      serviceAccountName: speaker
      # Announcements leave from the node's own interfaces.
      hostNetwork: true
      # A BGP peer or a witness may be given by the name of a Service.
      dnsPolicy: ClusterFirstWithHostNet
      # The speaker hands its addresses over to other nodes before it ends, which takes up to 2 seconds.
      terminationGracePeriodSeconds: 5
      # Without this class Kubernetes evicts speakers from a node that runs out of memory.
      priorityClassName: system-node-critical
      # Processes of the same user may send signals to each other, so this is not `nobody`, as whom many others run.
      securityContext:
        runAsNonRoot: true
        runAsUser: 60946
        runAsGroup: 60946
        fsGroup: 60946
        seccompProfile:
          type: RuntimeDefault
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - key: troupe.dev/drain
          operator: Exists
        - key: node-role.kubernetes.io/master
          operator: Exists
          effect: NoSchedule
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
          effect: NoSchedule
      containers:
        - name: speaker
          image: troupe.invalid/troupe
          command: [/speaker]
          args:
            - --port=9120
            - --health-probe-port=17472
            - --log-level=info
            - --history-dir=/var/lib/troupe
            - --connection-draining=auto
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
            # If MetalLB's frr-k8s runs there, the speaker takes its node's BGP sessions over.
            - name: FRRK8S_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: METALLB_ML_BIND_ADDR
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: METALLB_ML_BIND_PORT
              value: "7946"
            - name: METALLB_ML_LABELS
              value: app=metallb,component=speaker
            - name: METALLB_ML_SECRET_KEY_PATH
              value: /etc/ml_secret_key
            - name: METALLB_ML_SECRET_NAME
              value: memberlist
          ports:
            - name: metricshttps
              containerPort: 9120
            - name: memberlist-tcp
              containerPort: 7946
            - name: memberlist-udp
              containerPort: 7946
              protocol: UDP
          # The health port listens on the node's loopback address alone. On a busy node a start can take many seconds.
          # The other probes begin after the first answer to this one.
          startupProbe:
            httpGet:
              host: 127.0.0.1
              path: /healthz
              port: 17472
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          # The limit is generous, because a slow speaker is better than a restart. On a node without free CPU time an answer
          # has taken 9 seconds. Three minutes without any answer mean that the speaker hangs.
          livenessProbe:
            httpGet:
              host: 127.0.0.1
              path: /healthz
              port: 17472
            periodSeconds: 10
            timeoutSeconds: 60
            failureThreshold: 3
          # A rolling update waits for this probe on each node.
          readinessProbe:
            httpGet:
              host: 127.0.0.1
              path: /readyz
              port: 17472
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          # Without a request, a busy node gives the speaker almost no CPU time, and it misses heartbeats.
          resources:
            requests:
              cpu: 50m
              memory: 96Mi
          # NET_RAW is for packet sockets: ARP and NDP. NET_ADMIN is for the nftables tables of connection draining.
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_RAW, NET_ADMIN]
          volumeMounts:
            - name: memberlist
              mountPath: /etc/ml_secret_key
              readOnly: true
            - name: metallb-excludel2
              mountPath: /etc/metallb
              readOnly: true
            - name: memberlist-config
              mountPath: /etc/metallb/memberlist
              readOnly: true
            - name: history
              mountPath: /var/lib/troupe
      volumes:
        # The controller creates this Secret with the key that encrypts gossip. Speakers that start before it
        # exists read it through the API.
        - name: memberlist
          secret:
            secretName: memberlist
            optional: true
        - name: metallb-excludel2
          configMap:
            name: metallb-excludel2
        - name: memberlist-config
          configMap:
            name: metallb-memberlist-config
            optional: true
        # The files of `troupe history`, at most about 8 MB. They survive a restart of the container.
        - name: history
          emptyDir: {}
