apiVersion: v1
data:
  password: aHVudGVyMg==
kind: Secret
metadata:
  annotations:
    kubectl.kubernetes.io/last-applied-configuration: '{"data":{"password":"aHVudGVyMg=="}}'
    team: web
  name: login
  namespace: default
  uid: 6f6f6f6f-5f0b-4f55-9d5c-2f6f6f6f6f6f
type: Opaque
