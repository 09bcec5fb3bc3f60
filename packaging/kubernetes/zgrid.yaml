#  A three-member zgrid cluster with persistence, authentication and zones. Create its credentials first. The wildcard
#  makes the TLS certificate valid for members that you add later.
#      ns=default
#      zgrid keys new keys --key admin.key --members "zgrid.$ns.svc,zgrid,*.zgrid-members.$ns.svc"
#      kubectl -n $ns create secret generic zgrid-keys --from-file=keys
#      kubectl -n $ns apply -f packaging/kubernetes/zgrid.yaml
#  Clients connect to tcp://zgrid.NAMESPACE.svc:3320 from pods with the label zgrid-client=true. If they are in another
#  namespace, it needs that label too. Pods with the label zgrid-monitor=true can reach the HTTP port. See doc/deploying.md.
#  SPDX-License-Identifier: MPL-2.0
apiVersion: v1
kind: Service
metadata:
  name: zgrid
  labels: {app: zgrid}
spec:
  selector: {app: zgrid}
  ports:
    - {name: client, port: 3320}
---
#  Members find each other by their names before they serve
apiVersion: v1
kind: Service
metadata:
  name: zgrid-members
  labels: {app: zgrid}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: zgrid}
  ports:
    - {name: peer, port: 3330}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: zgrid
  labels: {app: zgrid}
spec:
  serviceName: zgrid-members
  replicas: 3
  #  The cluster is founded when two have met
  podManagementPolicy: Parallel
  #  This gives DNS caches time to learn a restarted member's address. A safe rolling update does not depend on it.
  minReadySeconds: 30
  selector:
    matchLabels: {app: zgrid}
  template:
    metadata:
      labels: {app: zgrid}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/scheme: https
        prometheus.io/port: "9320"
    spec:
      #  A stopping member hands over its work for up to 90 s, and then needs time to shut down.
      terminationGracePeriodSeconds: 150
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: zgrid}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: zgrid}
      containers:
        - name: zgridd
          image: zgrid:0.8.0
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: ZGRID_NODE_NAME, value: $(POD_NAME)}
            #  Clients are sent to this name. It resolves in every namespace, whatever the cluster's domain is.
            - {name: ZGRID_NODE_ADVERTISE, value: $(POD_NAME).zgrid-members.$(POD_NAMESPACE).svc}
            #  Kubernetes 1.35 and later copy this label from the node. Without it, each member is a separate zone
            - name: ZGRID_NODE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: ZGRID_NODE_KEYS, value: /etc/zgrid/keys}
            #  A subdirectory, because the root of a volume belongs to root and may contain lost+found
            - {name: ZGRID_STORAGE_PATH, value: /var/lib/zgrid/data}
            - {name: ZGRID_STORAGE_ENDPOINT, value: "tcp://*:3500"}
            - {name: ZGRID_PUBSUB_ENDPOINT, value: "tcp://*:3321"}
            - {name: ZGRID_NODE_CLIENT, value: "tcp://*:3320"}
            - {name: ZGRID_NODE_PEER, value: "tcp://*:3330"}
            - name: ZGRID_CLUSTER_SEEDS
              value: tcp://zgrid-0.zgrid-members:3330,tcp://zgrid-1.zgrid-members:3330,tcp://zgrid-2.zgrid-members:3330
            - {name: ZGRID_CLUSTER_EXPECT, value: "2"}
            - {name: ZGRID_HTTP_ENDPOINT, value: "tcp://*:9320"}
            #  Below the limit of the container, so that writes are refused and the process is not killed
            - {name: ZGRID_MEMORY_PROCESS, value: 3500MiB}
          ports:
            - {name: client, containerPort: 3320}
            - {name: peer, containerPort: 3330}
            - {name: http, containerPort: 9320}
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {memory: 4Gi}
          #  It may wait long for the others
          startupProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          #  A rolling update stops the next pod once this succeeds, so it must wait for the replicas to catch up.
          readinessProbe:
            httpGet: {path: /caughtupz, port: http, scheme: HTTPS}
            periodSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/zgrid}
            - {name: keys, mountPath: /etc/zgrid/keys, readOnly: true}
      volumes:
        #  The mode is 0440, because zgridd rejects secrets that other users can read
        - name: keys
          secret: {secretName: zgrid-keys, defaultMode: 288}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 16Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: zgrid
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: zgrid}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: zgrid
spec:
  podSelector:
    matchLabels: {app: zgrid}
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: zgrid}
    - from:
        - podSelector:
            matchLabels: {zgrid-client: "true"}
        - namespaceSelector:
            matchLabels: {zgrid-client: "true"}
          podSelector:
            matchLabels: {zgrid-client: "true"}
      ports:
        - {port: 3320, endPort: 3321}
        - {port: 3500, endPort: 3563}
    #  Probes come from the pod's own node, which is always allowed
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels: {zgrid-monitor: "true"}
      ports:
        - {port: http}
