{{- define "okapi.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- $name := default .Chart.Name .Values.nameOverride -}}
{{- if contains $name .Release.Name -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | trunc 40 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "okapi.selector" -}}
app.kubernetes.io/name: {{ default .Chart.Name .Values.nameOverride }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "okapi.labels" -}}
{{ include "okapi.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "okapi.image" -}}
{{- with (.Values.global).imageRegistry | default .Values.image.registry }}{{ . }}/{{ end -}}
{{- .Values.image.repository -}}
{{- if .Values.image.digest }}@{{ .Values.image.digest }}{{ else }}:{{ default .Chart.AppVersion .Values.image.tag }}{{ end -}}
{{- end -}}

{{- /* Pull secrets have Kubernetes' form, {name: NAME}, or are names alone. */ -}}
{{- define "okapi.pullSecrets" -}}
{{- with concat (.Values.image.pullSecrets | default list) ((.Values.global).imagePullSecrets | default list) -}}
imagePullSecrets:
{{- range . }}
  - name: {{ if kindIs "map" . }}{{ .name }}{{ else }}{{ . }}{{ end }}
{{- end }}
{{- end }}
{{- end -}}

{{- /* A security context, except if its value "enabled" is false. */ -}}
{{- define "okapi.securityContext" -}}
{{- if ne (toString .enabled) "false" -}}
securityContext: {{- toYaml (omit . "enabled") | nindent 2 }}
{{- end }}
{{- end -}}

{{- /* The StatefulSet as it is in the cluster. It is empty before the first installation, and for helm template. */ -}}
{{- define "okapi.live" -}}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace (include "okapi.fullname" .) | toJson -}}
{{- end -}}

{{- /* The number of members. If no value has it, it stays as it is in the cluster. Null without a cluster gives none: then Kubernetes keeps its own. */ -}}
{{- define "okapi.replicas" -}}
{{- $live := include "okapi.live" . | fromJson -}}
{{- $found := list -}}
{{- range list .Values.replicas .Values.replicaCount (($live.spec).replicas) (ternary nil 3 (kindIs "invalid" .Values.replicas)) -}}
{{- if not (or (kindIs "invalid" .) (eq (toString .) "")) }}{{ $found = append $found . }}{{ end -}}
{{- end -}}
{{- with $found }}{{ first . }}{{ end -}}
{{- end -}}

{{- /* Ends an upgrade that Kubernetes would refuse, or that takes the majority from a cluster. What Helm sees are "live", the StatefulSet in the cluster, and "pod", the new template. */ -}}
{{- define "okapi.checkUpgrade" -}}
{{- $v := .root.Values -}}
{{- $replicas := include "okapi.replicas" .root -}}
{{- if and $v.persistence.enabled $v.persistence.existingClaim (gt (int $replicas) 1) -}}
{{- fail "persistence.existingClaim: a volume is for one member, so set replicas=1, or leave this value out" -}}
{{- end -}}
{{- if .live -}}
{{- $name := .live.metadata.name -}}
{{- $all := int .live.spec.replicas -}}
{{- $status := .live.status | default dict -}}
{{- $ready := int $status.readyReplicas -}}
{{- $restarts := ne (sha256sum .pod) (dig "metadata" "annotations" "checksum/pod" "" .live) -}}
{{- $still := eq (toString $status.currentRevision) (toString $status.updateRevision) -}}
{{- if and $restarts $still (lt $ready $all) (eq $ready (int (add 1 (div $all 2)))) (not $v.upgradeWithPodsDown) -}}
{{- fail (printf "%d of %d pods are ready, and this upgrade would restart one of them: the cluster would lose its majority. Upgrade when all are ready (kubectl get pods). To upgrade now, set upgradeWithPodsDown=true" $ready $all) -}}
{{- end -}}
{{- range .live.spec.volumeClaimTemplates -}}
{{- $size := .spec.resources.requests.storage -}}
{{- if and $v.persistence.enabled (ne $size $v.persistence.size) (eq (regexFind "[A-Za-z]*$" $size) (regexFind "[A-Za-z]*$" $v.persistence.size)) -}}
{{- fail (printf "persistence.size: the volumes have %s, and Helm cannot change them. Enlarge each with kubectl patch pvc, run \"kubectl delete statefulset %s --cascade=orphan\", which keeps pods and volumes, and upgrade again with replicas=%d (docs/operating/kubernetes.md)" $size $name $all) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* The settings in "config", and those that have names of Bitnami's charts. */ -}}
{{- define "okapi.config" -}}
{{- $config := dict -}}
{{- range $name, $flag := dict "autoCompactionMode" "auto-compaction-mode" "autoCompactionRetention" "auto-compaction-retention" "logLevel" "log-level" "tickTime" "zookeeper-tick-time" "maxClientCnxns" "zookeeper-max-client-cnxns" "maxSessionTimeout" "zookeeper-max-session-timeout" "fourlwCommandsWhitelist" "zookeeper-4lw-whitelist" -}}
{{- $value := get $.Values $name -}}
{{- if not (or (kindIs "invalid" $value) (eq (toString $value) "")) -}}
{{- $_ := set $config $flag (ternary (lower (toString $value)) $value (eq $name "logLevel")) -}}
{{- end -}}
{{- end -}}
{{- with .Values.console -}}
{{- if or .enabled (.ingress).enabled }}{{ $_ := set $config "console" true }}{{ end -}}
{{- with .name }}{{ $_ := set $config "console-name" . }}{{ end -}}
{{- if (.ingress).enabled }}{{ $_ := set $config "host-whitelist" (printf "*,%s" .ingress.host) }}{{ end -}}
{{- end -}}
{{- with merge (deepCopy .Values.config) $config }}{{ toYaml . }}{{ end -}}
{{- end -}}

{{- /* Those of some values that are set, as they are: they have Kubernetes' names. */ -}}
{{- define "okapi.given" -}}
{{- $given := dict -}}
{{- range $name := .names -}}
{{- with get $.from $name }}{{ $_ := set $given $name . }}{{ end -}}
{{- end -}}
{{- with $given }}{{ toYaml . }}{{ end -}}
{{- end -}}

{{- /* The port of the service for a protocol, or its node port. "client" is the one protocol that is served. */ -}}
{{- define "okapi.servicePort" -}}
{{- $client := .ports.client -}}
{{- if and $client .root.Values.etcd.enabled .root.Values.zookeeper.enabled }}
{{- fail (printf "service.%s.client: there are two kinds of clients, so set service.%s.etcd and service.%s.zookeeper" .kind .kind .kind) }}
{{- end -}}
{{- $client | default (get .ports .protocol) -}}
{{- end -}}

{{- define "okapi.serviceAccount" -}}
{{- default (ternary (include "okapi.fullname" .) "default" .Values.serviceAccount.create) .Values.serviceAccount.name -}}
{{- end -}}

{{- define "okapi.clientSecret" -}}
{{- default (printf "%s-client-tls" (include "okapi.fullname" .)) .Values.tls.client.existingSecret -}}
{{- end -}}

{{- define "okapi.peerSecret" -}}
{{- default (printf "%s-peer-tls" (include "okapi.fullname" .)) .Values.tls.peer.existingSecret -}}
{{- end -}}

{{- /* The end of all host names. Without clusterDomain it is short: the domain is in the search path of all pods. */ -}}
{{- define "okapi.domain" -}}
{{ .Release.Namespace }}.svc{{ with .Values.clusterDomain }}.{{ . }}{{ end }}
{{- end -}}

{{- define "okapi.podHost" -}}
$(OKAPI_NAME).{{ include "okapi.fullname" . }}-headless.{{ include "okapi.domain" . }}
{{- end -}}

{{- define "okapi.clientScheme" -}}
{{- if .Values.tls.client.enabled }}https{{ else }}http{{ end -}}
{{- end -}}

{{- /* The URLs of a port that takes TLS, clear text or both. */ -}}
{{- define "okapi.listen" -}}
{{- $at := .at -}}
{{- if .tls }}https://{{ $at }}{{ if .plaintext }},http://{{ $at }}{{ end }}{{ else }}http://{{ $at }}{{ end -}}
{{- end -}}

{{- define "okapi.env" -}}
{{- $t := .Values.tls -}}
- name: OKAPI_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: OKAPI_STATEFULSET
  value: {{ include "okapi.fullname" . }}
- name: OKAPI_AUTO_JOIN
  value: "true"
- name: OKAPI_DATA_DIR
  value: /data/okapi
- name: OKAPI_INITIAL_CLUSTER_TOKEN
  value: {{ .Release.Namespace }}/{{ include "okapi.fullname" . }}
- name: OKAPI_LISTEN_PEER_URLS
  value: {{ include "okapi.listen" (dict "at" "0.0.0.0:2380" "tls" $t.peer.enabled "plaintext" (lt (int $t.peer.step) 3)) }}
- name: OKAPI_INITIAL_ADVERTISE_PEER_URLS
  value: {{ if and $t.peer.enabled (gt (int $t.peer.step) 1) }}https{{ else }}http{{ end }}://{{ include "okapi.podHost" . }}:2380
- name: OKAPI_LISTEN_CLIENT_URLS
  value: {{ include "okapi.listen" (dict "at" (ternary "0.0.0.0:2379" "127.0.0.1:2379" .Values.etcd.enabled) "tls" $t.client.enabled "plaintext" $t.client.plaintext) }}
- name: OKAPI_ADVERTISE_CLIENT_URLS
  value: {{ include "okapi.clientScheme" . }}://{{ include "okapi.podHost" . }}:2379
- name: OKAPI_LISTEN_METRICS_URLS
  value: http://0.0.0.0:8080
{{- range $registry, $port := omit (include "okapi.registryPorts" . | fromYaml) "nacos-grpc" }}
- name: OKAPI_LISTEN_{{ upper $registry }}
  value: 0.0.0.0:{{ $port }}
{{- end }}
{{- if (.Values.consul).enabled }}
{{- with .Values.consul.datacenter }}
- name: OKAPI_CONSUL_DATACENTER
  value: {{ quote . }}
{{- end }}
{{- with .Values.consul.checkNetworks }}
- name: OKAPI_CONSUL_CHECK_NETWORKS
  value: {{ join "," . | quote }}
{{- end }}
{{- end }}
{{- if .Values.zookeeper.enabled }}
{{- if or (not $t.client.enabled) $t.client.plaintext }}
- name: OKAPI_LISTEN_ZOOKEEPER
  value: 0.0.0.0:2181
{{- end }}
{{- if $t.client.enabled }}
- name: OKAPI_LISTEN_ZOOKEEPER_SECURE
  value: 0.0.0.0:2181
{{- end }}
- name: OKAPI_ADVERTISE_ZOOKEEPER
  value: {{ include "okapi.podHost" . }}:2181
{{- end }}
{{- if $t.client.enabled }}
- name: OKAPI_CERT_FILE
  value: /etc/okapi/client-tls/tls.crt
- name: OKAPI_KEY_FILE
  value: /etc/okapi/client-tls/tls.key
{{- if $t.client.requireCertificate }}
- name: OKAPI_TRUSTED_CA_FILE
  value: /etc/okapi/client-tls/ca.crt
{{- else if .Values.zookeeper.enabled }}
- name: OKAPI_ZOOKEEPER_SSL_CLIENT_AUTH
  value: none
{{- end }}
{{- end }}
{{- if $t.peer.enabled }}
- name: OKAPI_PEER_CERT_FILE
  value: /etc/okapi/peer-tls/tls.crt
- name: OKAPI_PEER_KEY_FILE
  value: /etc/okapi/peer-tls/tls.key
- name: OKAPI_PEER_TRUSTED_CA_FILE
  value: /etc/okapi/peer-tls/ca.crt
{{- end }}
{{- if include "okapi.config" . }}
- name: OKAPI_CONFIG_FILE
  value: /etc/okapi/config/okapi.yaml
{{- end }}
{{- end -}}

{{- /* What commands inside a pod, such as okapi member list, need to reach a member. */ -}}
{{- define "okapi.toolEnv" -}}
- name: ETCDCTL_ENDPOINTS
  value: {{ include "okapi.clientScheme" .root }}://{{ .host }}
{{- if .root.Values.tls.client.enabled }}
- name: ETCDCTL_CACERT
  value: /etc/okapi/client-tls/ca.crt
- name: ETCDCTL_CERT
  value: /etc/okapi/client-tls/tls.crt
- name: ETCDCTL_KEY
  value: /etc/okapi/client-tls/tls.key
{{- end }}
{{- end -}}

{{- define "okapi.secretMounts" -}}
{{- if .Values.tls.client.enabled }}
- {name: client-tls, mountPath: /etc/okapi/client-tls, readOnly: true}
{{- end }}
{{- end -}}

{{- define "okapi.volumes" -}}
{{- if not .Values.persistence.enabled }}
- name: data
  emptyDir: {}
{{- else if .Values.persistence.existingClaim }}
- name: data
  persistentVolumeClaim: {claimName: {{ .Values.persistence.existingClaim }}}
{{- end }}
{{- if .Values.tls.client.enabled }}
- name: client-tls
  secret: {secretName: {{ include "okapi.clientSecret" . }}}
{{- end }}
{{- if .Values.tls.peer.enabled }}
- name: peer-tls
  secret: {secretName: {{ include "okapi.peerSecret" . }}}
{{- end }}
{{- if include "okapi.config" . }}
- name: config
  configMap: {name: {{ include "okapi.fullname" . }}}
{{- end }}
{{- include "okapi.backupVolumes" (include "okapi.backups" . | fromJson) }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The enabled ports for clients of Nacos, Consul and Eureka, by name, as YAML. */}}
{{- define "okapi.registryPorts" -}}
{{- range $label, $port := dict "nacos" 8848 "nacos-grpc" 9848 "consul" 8500 "eureka" 8761 }}
{{- if (index $.Values (trimSuffix "-grpc" $label) | default dict).enabled }}
{{ $label }}: {{ $port }}
{{- end }}
{{- end }}
{{- end }}
