# Terrane on Kubernetes. Push the image of `./dev package --image` to your registry, and name it below. Then:
#
#   kubectl apply -f kubernetes.yaml
#   kubectl exec terrane-0 -- terrane init      # when all three pods run
#
# It has no TLS and no users, so every pod can read and change all data. docs/operations/nodes.md explains it.

# Gives each pod its name. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: terrane
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: terrane}
  ports:
    - {name: terrane, port: 7420}
    - {name: mongodb, port: 27017}
    - {name: http, port: 7480}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: terrane
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: terrane}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: terrane
spec:
  serviceName: terrane
  replicas: 3
  podManagementPolicy: Parallel  # no pod is ready before the others run
  minReadySeconds: 5
  selector:
    matchLabels: {app: terrane}
  template:
    metadata:
      labels: {app: terrane}
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999, runAsNonRoot: true}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway  # also runs on one machine; terrane status warns of replicas that share one
          labelSelector:
            matchLabels: {app: terrane}
      containers:
        - name: terrane
          image: terrane:latest
          imagePullPolicy: IfNotPresent
          args:
            - serve
            - --dir=/data
            - --listen=0.0.0.0:7420
            - --mongo-listen=0.0.0.0:27017
            - --http-listen=0.0.0.0:7480
            - --http-names=terrane,*.svc,*.svc.cluster.local  # of the console; add that of an ingress
            - --advertise=$(POD).terrane:7420
            - --join=terrane-0.terrane:7420,terrane-1.terrane:7420,terrane-2.terrane:7420
            - --failure-domain=$(HOST)
            - --insecure
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: HOST
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          ports:
            - {name: terrane, containerPort: 7420}
            - {name: mongodb, containerPort: 27017}
            - {name: http, containerPort: 7480}
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ready, port: http}
            periodSeconds: 2
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {memory: 4Gi}  # the cache and all budgets follow it
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
