{{- $name := include "okapi.fullname" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "okapi.labels" . | nindent 4 }}
    app.kubernetes.io/component: members
  {{- with .Values.service.headless.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  clusterIP: None
  # Members have to find each other before they serve.
  publishNotReadyAddresses: true
  selector: {{- include "okapi.selector" . | nindent 4 }}
  ports:
    - {name: peer, port: 2380, targetPort: peer}
    - {name: metrics, port: 8080, targetPort: metrics}
    {{- if .Values.etcd.enabled }}
    - {name: etcd, port: 2379, targetPort: etcd}
    {{- end }}
    {{- if .Values.zookeeper.enabled }}
    - {name: zookeeper, port: 2181, targetPort: zookeeper}
    {{- end }}
    {{- range $label, $port := include "okapi.registryPorts" . | fromYaml }}
    - {name: {{ $label }}, port: {{ $port }}, targetPort: {{ $label }}}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "okapi.labels" . | nindent 4 }}
    app.kubernetes.io/component: clients
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with include "okapi.given" (dict "from" .Values.service "names" (list "clusterIP" "externalIPs" "externalTrafficPolicy" "loadBalancerIP" "loadBalancerClass" "loadBalancerSourceRanges" "sessionAffinity" "sessionAffinityConfig")) }}
  {{- . | nindent 2 }}
  {{- end }}
  selector: {{- include "okapi.selector" . | nindent 4 }}
  ports:
    {{- range $protocol := list "etcd" "zookeeper" }}
    {{- if (get $.Values $protocol).enabled }}
    - name: {{ $protocol }}
      port: {{ include "okapi.servicePort" (dict "root" $ "kind" "ports" "ports" $.Values.service.ports "protocol" $protocol) }}
      targetPort: {{ $protocol }}
      {{- with include "okapi.servicePort" (dict "root" $ "kind" "nodePorts" "ports" $.Values.service.nodePorts "protocol" $protocol) }}
      nodePort: {{ . }}
      {{- end }}
    {{- end }}
    {{- end }}
    {{- range $label, $port := include "okapi.registryPorts" . | fromYaml }}
    - {name: {{ $label }}, port: {{ $port }}, targetPort: {{ $label }}}
    {{- end }}
