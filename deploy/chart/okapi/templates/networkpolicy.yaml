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
        {{- range $label, $port := include "okapi.registryPorts" . | fromYaml }}
        - {port: {{ $label }}}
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
