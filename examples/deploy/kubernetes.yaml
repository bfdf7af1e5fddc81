# A cluster of three servers. See docs/operating/cluster.md#kubernetes.
apiVersion: v1
kind: Service
metadata: { name: conclave }
spec:
  clusterIP: None
  publishNotReadyAddresses: true # pods must find each other before they are ready
  selector: { app: conclave }
  ports: [{ name: peer, port: 6370 }]
---
apiVersion: v1
kind: Service
metadata: { name: conclave-redis } # for clients: only the ready pods
spec:
  selector: { app: conclave }
  ports: [{ name: redis, port: 6380 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: conclave }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: conclave } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: conclave }
spec:
  serviceName: conclave
  replicas: 3
  podManagementPolicy: Parallel # bootstrap needs all pods at once
  # RollingUpdate may delete a pod while another one is down. Run rolling-update.sh instead.
  # The null removes the defaults from a StatefulSet that was created with RollingUpdate.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  selector: { matchLabels: { app: conclave } }
  template:
    metadata: { labels: { app: conclave } }
    spec:
      securityContext:
        runAsUser: 1000
        runAsNonRoot: true
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: conclave } }
      containers:
        - name: conclave
          image: registry.example/conclave:0.10.0
          command: [conclave, serve]
          args:
            - --join=conclave-0.conclave,conclave-1.conclave,conclave-2.conclave
            - --certs=/etc/conclave
            - --tls
            - --password-file=/etc/conclave/secret.txt
            - --data=/var/lib/conclave/store
            - --host=0.0.0.0
            - --health-port=6390
            - --no-http
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          resources: # memory: at least twice your data, plus 512 MiB
            requests: { cpu: 1, memory: 2Gi }
            limits: { cpu: 4, memory: 2Gi }
          # Not /readyz: a server that waits for its peers or copies data must not be killed.
          startupProbe:
            httpGet: { path: /livez, port: 6390 }
            timeoutSeconds: 5
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe: { httpGet: { path: /livez, port: 6390 }, timeoutSeconds: 5 }
          readinessProbe:
            { httpGet: { path: /readyz, port: 6390 }, timeoutSeconds: 3, periodSeconds: 2 }
          volumeMounts:
            - { name: data, mountPath: /var/lib/conclave }
            - { name: secrets, mountPath: /etc/conclave, readOnly: true }
      volumes:
        - { name: secrets, secret: { secretName: conclave } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
