{{- /* The template of the pods, which is all that they restart for. */ -}}
{{- define "okapi.pod" -}}
{{- $backups := include "okapi.backups" . | fromJson -}}
metadata:
  labels:
    {{- include "okapi.selector" . | nindent 4 }}
    {{- with .Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- $config := include "okapi.config" . }}
  {{- if or $config .Values.podAnnotations }}
  annotations:
    {{- if $config }}
    checksum/config: {{ $config | sha256sum }}
    {{- end }}
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
spec:
  serviceAccountName: {{ include "okapi.serviceAccount" . }}
  # A pod asks how many members there are to be: when it has no data, and when it stops.
  automountServiceAccountToken: true
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
  {{- with include "okapi.pullSecrets" . }}
  {{- . | nindent 2 }}
  {{- end }}
  {{- with include "okapi.given" (dict "from" .Values "names" (list "dnsConfig" "dnsPolicy" "hostAliases" "initContainers" "nodeSelector" "priorityClassName" "runtimeClassName" "schedulerName" "shareProcessNamespace" "tolerations" "topologySpreadConstraints")) }}
  {{- . | nindent 2 }}
  {{- end }}
  {{- if .Values.affinity }}
  affinity: {{- toYaml .Values.affinity | nindent 4 }}
  {{- else if .Values.podAntiAffinityPreset }}
  affinity:
    podAntiAffinity:
      {{- if eq .Values.podAntiAffinityPreset "hard" }}
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "okapi.selector" . | nindent 14 }}
      {{- end }}
      preferredDuringSchedulingIgnoredDuringExecution:
        {{- range $i, $key := list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - weight: {{ index (list 100 50) $i }}
          podAffinityTerm:
            topologyKey: {{ $key }}
            labelSelector:
              matchLabels: {{- include "okapi.selector" $ | nindent 16 }}
        {{- end }}
  {{- end }}
  {{- with include "okapi.securityContext" .Values.podSecurityContext }}
  {{- . | nindent 2 }}
  {{- end }}
  containers:
    - name: okapi
      image: {{ include "okapi.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [/usr/local/bin/okapi, serve]
      {{- if or (not .Values.zookeeper.enabled) (and .Values.tls.client.enabled (not .Values.tls.client.plaintext)) }}
      args: [--listen-zookeeper=]
      {{- end }}
      env:
        {{- include "okapi.env" . | nindent 8 }}
        {{- include "okapi.toolEnv" (dict "root" . "host" (ternary (printf "%s:2379" (include "okapi.podHost" .)) "127.0.0.1:2379" .Values.etcd.enabled)) | nindent 8 }}
        {{- with include "okapi.backupEnv" $backups | trim }}
        {{- . | nindent 8 }}
        {{- end }}
        {{- with concat .Values.extraEnvVars .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if or .Values.extraEnvVarsSecret .Values.extraEnvVarsCM ($backups.s3).existingSecret }}
      envFrom:
        {{- with ($backups.s3).existingSecret }}
        - secretRef: {name: {{ quote . }}}
        {{- end }}
        {{- with .Values.extraEnvVarsCM }}
        - configMapRef: {name: {{ . }}}
        {{- end }}
        {{- with .Values.extraEnvVarsSecret }}
        - secretRef: {name: {{ . }}}
        {{- end }}
      {{- end }}
      ports:
        {{- if .Values.etcd.enabled }}
        - {name: etcd, containerPort: 2379}
        {{- end }}
        {{- range $label, $port := include "okapi.registryPorts" . | fromYaml }}
        - {name: {{ $label }}, containerPort: {{ $port }}}
        {{- end }}
        {{- if .Values.zookeeper.enabled }}
        - {name: zookeeper, containerPort: 2181}
        {{- end }}
        - {name: peer, containerPort: 2380}
        - {name: metrics, containerPort: 8080}
      # Clients of etcd and of ZooKeeper are let in together, and a member that cannot serve one of the ports any more ends. So one answer is for both.
      {{- range $name, $path := dict "startupProbe" "/livez" "livenessProbe" "/livez" "readinessProbe" "/readyz" }}
      {{- $probe := get $.Values $name }}
      {{- if get $.Values (printf "custom%s" (title $name)) }}
      {{ $name }}: {{- toYaml (get $.Values (printf "custom%s" (title $name))) | nindent 8 }}
      {{- else if ne (toString $probe.enabled) "false" }}
      {{ $name }}:
        httpGet: {path: {{ $path }}, port: metrics}
        {{- toYaml (omit $probe "enabled") | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- with .Values.lifecycleHooks }}
      lifecycle: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.resources }}
      resources: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with include "okapi.securityContext" .Values.containerSecurityContext }}
      {{- . | nindent 6 }}
      {{- end }}
      volumeMounts:
        - {name: data, mountPath: /data}
        {{- include "okapi.secretMounts" . | nindent 8 }}
        {{- if .Values.tls.peer.enabled }}
        - {name: peer-tls, mountPath: /etc/okapi/peer-tls, readOnly: true}
        {{- end }}
        {{- if $config }}
        - {name: config, mountPath: /etc/okapi/config, readOnly: true}
        {{- end }}
        {{- with include "okapi.backupMounts" $backups | trim }}
        {{- . | nindent 8 }}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- with .Values.sidecars }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with include "okapi.volumes" . | trim }}
  volumes: {{- . | nindent 4 }}
  {{- end }}
{{- end -}}
