apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: kube-scheduler
  namespace: kube-system
  uid: 5f5f5f5f-5f0b-4f55-9d5c-2f6f6f6f6f6f
spec:
  holderIdentity: n1
  leaseDurationSeconds: 15
  renewTime: "2026-12-22T17:30:12.345678Z"
