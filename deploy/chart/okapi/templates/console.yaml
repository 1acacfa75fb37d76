{{- if ((.Values.console).ingress).enabled }}
{{- $ingress := .Values.console.ingress }}
{{- $name := printf "%s-console" (include "okapi.fullname" .) }}
{{- if not .Values.etcd.enabled }}{{ fail "console.ingress needs etcd.enabled: the console is at the port for etcd clients" }}{{ end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "okapi.labels" . | nindent 4 }}
    app.kubernetes.io/component: console
spec:
  # Without a quorum, no pod is ready, and the console says why.
  publishNotReadyAddresses: true
  selector: {{- include "okapi.selector" . | nindent 4 }}
  ports:
    - {name: {{ ternary "https" "http" .Values.tls.client.enabled }}, port: 2379, targetPort: etcd}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "okapi.labels" . | nindent 4 }}
  {{- with $ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - {hosts: [{{ quote $ingress.host }}], secretName: {{ quote . }}}
  {{- end }}
  rules:
    - host: {{ required "console.ingress needs a host" $ingress.host | quote }}
      http:
        paths:
          {{- range $ingress.paths | default (list "/console" "/okapi") }}
          - path: {{ quote . }}
            pathType: {{ $ingress.pathType | default "Prefix" }}
            backend: {service: {name: {{ $name }}, port: {number: 2379}}}
          {{- end }}
{{- end }}
