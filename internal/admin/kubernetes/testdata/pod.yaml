apiVersion: v1
kind: Pod
metadata:
  creationTimestamp: "2026-12-22T17:30:12Z"
  labels:
    app: web
  managedFields:
  - apiVersion: v1
    fieldsType: FieldsV1
    fieldsV1:
      f:metadata:
        f:labels: {}
    manager: kubectl
    operation: Update
    time: "2026-12-22T17:30:12Z"
  name: web
  namespace: default
  uid: 0b1c6e1e-5f0b-4f55-9d5c-2f6f6f6f6f6f
spec:
  containers:
  - image: nginx:1.29
    livenessProbe:
      httpGet:
        path: /
        port: http
      periodSeconds: 10
    name: web
    readinessProbe:
      tcpSocket:
        port: 80
    resources:
      limits:
        cpu: 500m
        memory: 1Gi
  terminationGracePeriodSeconds: 30
  volumes:
  - emptyDir: {}
    name: cache
status:
  phase: Running
