{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "okapi.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "okapi.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "okapi.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: metrics}
        {{- if .Values.etcd.enabled }}
        - {port: etcd}
        {{- end }}
        {{- if (.Values.nacos).enabled }}
        - {port: nacos}
        - {port: nacos-grpc}
        {{- end }}
        {{- if .Values.zookeeper.enabled }}
        - {port: zookeeper}
        {{- end }}
    - ports:
        - {port: peer}
      from:
        - podSelector:
            matchLabels: {{- include "okapi.selector" . | nindent 14 }}
{{- end }}
