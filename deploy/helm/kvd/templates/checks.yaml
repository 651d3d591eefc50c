{{- /* Refuses what values.schema.json cannot express. Renders no object. */}}
{{- $name := include "kvd.name" . }}
{{- $restores := include "kvd.restores" . }}
{{- with .Values }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,39}$" $name) }}
{{- fail (printf "the name %q must begin with a letter, and have no dot and at most 40 characters: choose another release name, or set fullnameOverride" $name) }}
{{- end }}
{{- range $theirs, $ours := dict "replicaCount" "replicas" "persistence" "storage" "dataStorage" "storage" "podAntiAffinityPreset" "spread.hosts" }}
{{- if hasKey $.Values $theirs }}
{{- fail (printf "the chart has no value %s: set %s" $theirs $ours) }}
{{- end }}
{{- end }}
{{- if not .image.repository }}
{{- fail "image.repository is required, because no image is published: build deploy/Dockerfile, and push it to your registry" }}
{{- end }}
{{- if regexMatch "[:@][^/]*$" .image.repository }}
{{- fail "image.repository has a tag or a digest: move it to image.tag, as TAG or TAG@DIGEST" }}
{{- end }}
{{- if and .image.digest (contains "@" (.image.tag | default "")) }}
{{- fail "image.tag has a digest: remove that, or image.digest" }}
{{- end }}
{{- if and (hasSuffix "Mi" .memory) (lt (trimSuffix "Mi" .memory | int) 128) }}
{{- fail "memory must be at least 128Mi" }}
{{- end }}
{{- if and .tls.secret .tls.certManager.enabled }}
{{- fail "tls.secret and tls.certManager.enabled exclude each other: set one" }}
{{- end }}
{{- if and .tls.certManager.issuerRef (not (and .tls.certManager.enabled .tls.certManager.issuerRef.name)) }}
{{- fail "tls.certManager.issuerRef needs a name, and tls.certManager.enabled=true" }}
{{- end }}
{{- if and .tls.caSecret .tls.caConfigMap }}
{{- fail "tls.caSecret and tls.caConfigMap exclude each other: set one" }}
{{- end }}
{{- if and .tls.requireClientCert (ne (include "kvd.tlsMode" $) "require") }}
{{- fail "tls.requireClientCert needs TLS with tls.mode=require: a plain connection has no certificate" }}
{{- end }}
{{- if and .tls.requireClientCert .tls.secret (not .tls.clientSecret) }}
{{- fail "with tls.requireClientCert the Jobs need a certificate: set tls.clientSecret" }}
{{- end }}
{{- if and .rootPasswordSecret (gt (int .replicas) 1) (not (include "kvd.tlsSecret" $)) }}
{{- fail "rootPasswordSecret needs TLS, or no node could join or be replaced: set tls.secret or tls.certManager.enabled" }}
{{- end }}
{{- if and .monitoring.podMonitor .rootPasswordSecret (not .monitoring.loginSecret) }}
{{- fail "with rootPasswordSecret the metrics need a login: set monitoring.loginSecret" }}
{{- end }}
{{- if and .monitoring.podMonitor .networkPolicy.enabled (not .networkPolicy.monitoring) }}
{{- fail "the NetworkPolicy would block Prometheus: name its pods in networkPolicy.monitoring" }}
{{- end }}
{{- if and (eq (toString .monitoring.prometheusRule) "own") (not .monitoring.podMonitor) }}
{{- fail "monitoring.prometheusRule=own needs monitoring.podMonitor=true" }}
{{- end }}
{{- if and .backup.remote (not .backup.recipients) }}
{{- fail "backup.remote needs backup.recipients: public keys of age, or {none} for copies without encryption" }}
{{- end }}
{{- if and .backup.recipients (not .backup.remote) }}
{{- fail "backup.recipients needs backup.remote: only the copies are encrypted, and not the claim" }}
{{- end }}
{{- if and (or .backup.remote .restore.remote) (not .backup.rcloneSecret) }}
{{- fail "a remote needs backup.rcloneSecret: a Secret with the variables that configure rclone" }}
{{- end }}
{{- if and .restore.claim .restore.remote }}
{{- fail "restore.claim and restore.remote exclude each other: set one" }}
{{- end }}
{{- if and .restore.path (not $restores) }}
{{- fail "restore.path needs restore.claim or restore.remote: clear it after a restore" }}
{{- end }}
{{- if and (has (.service).type (list "NodePort" "LoadBalancer")) (not (or .rootPasswordSecret .tls.requireClientCert (.service).loadBalancerSourceRanges)) }}
{{- fail "this service.type would open all data to hosts outside: set rootPasswordSecret, tls.requireClientCert, or for a LoadBalancer service.loadBalancerSourceRanges" }}
{{- end }}
{{- if and (.service).loadBalancerSourceRanges (ne (toString (.service).type) "LoadBalancer") }}
{{- fail "service.loadBalancerSourceRanges needs service.type=LoadBalancer" }}
{{- end }}
{{- if or ((.resources).requests).cpu ((.resources).requests).memory ((.resources).limits).memory }}
{{- fail "resources is for all pods: set a node's memory and its request of CPU by the values memory and cpu" }}
{{- end }}
{{- with ((.resources).limits).cpu }}
{{- if lt (include "kvd.millicores" . | int) (include "kvd.millicores" $.Values.cpu | max 50) }}
{{- fail (printf "resources.limits.cpu must be at least 50m, and at least the value cpu, which is %v" $.Values.cpu) }}
{{- end }}
{{- end }}
{{- range list .commonLabels .podLabels }}
{{- if hasKey (. | default dict) "app.kubernetes.io/name" }}
{{- fail "the Services select nodes by the label app.kubernetes.io/name: remove it from commonLabels and podLabels" }}
{{- end }}
{{- end }}
{{- $volumes := list }}
{{- range .extraVolumes }}
{{- if or (has .name (list "data" "secrets" "backups")) (and ($.Values.apply).document (regexMatch "^apply(-[0-9]+)?$" .name)) }}
{{- fail (printf "the chart has a volume %q: choose another name in extraVolumes" .name) }}
{{- end }}
{{- $volumes = append $volumes .name }}
{{- end }}
{{- range .extraVolumeMounts }}
{{- if not (has .name $volumes) }}
{{- fail (printf "extraVolumeMounts names the volume %q: add it to extraVolumes" .name) }}
{{- end }}
{{- end }}
{{- $managed := "(node-id|cluster(-id)?|members|(re)?join|replaces|stay|sharded|data-dir|.*-listen|(peer|client|redis)-address|(peer-)?tls(-cert|-key|-ca|-client-cert)?|root-password-file)" }}
{{- range $option, $_ := .options }}
{{- if regexMatch (print "^" $managed "$") $option }}
{{- fail (printf "options.%s is managed by the chart: remove it" $option) }}
{{- end }}
{{- end }}
{{- $variables := list }}
{{- range include "kvd.extraEnv" $ | fromYamlArray }}
{{- if has .name (list "KVD_OPEN_TO" "KVD_REDIS_WIDE") }}
{{- fail (printf "the chart sets the variable %s: set options.%s instead" .name (trimPrefix "KVD_" .name | lower | replace "_" "-")) }}
{{- end }}
{{- if regexMatch (print "^(KVD_" (upper $managed | replace "-" "_") "|KVD_BACKUP_(DIR|KEEP|NO_HISTORY|REMOTE|RECIPIENTS|IDENTITY)|KVCTL_(ENDPOINTS|CA|CERT|KEY|USER|PASSWORD_FILE)|POD_(NAME|NAMESPACE|UID)|REPLICAS|SHARDS|SETTINGS|IS_INSTALL|BACKUP_NAME)$") .name }}
{{- fail (printf "the variable %s is managed by the chart: remove it from extraEnv, extraEnvVars or env" .name) }}
{{- end }}
{{- if has .name $variables }}
{{- fail (printf "extraEnv, extraEnvVars and env name the variable %s twice: remove one" .name) }}
{{- end }}
{{- $variables = append $variables .name }}
{{- end }}

{{- $pod := (include "kvd.statefulSet" $ | fromYaml).spec.template.spec }}
{{- $containers := list }}
{{- $volumes = list "data" }}
{{- range $pod.volumes }}
{{- $volumes = append $volumes .name }}
{{- end }}
{{- range $container := concat $pod.containers ($pod.initContainers | default list) }}
{{- if has .name $containers }}
{{- fail (printf "a node's pod has two containers %q: choose another name in extraContainers or initContainers" .name) }}
{{- end }}
{{- $containers = append $containers .name }}
{{- range .volumeMounts }}
{{- if not (has .name $volumes) }}
{{- fail (printf "the container %q mounts the volume %q: add it to extraVolumes" $container.name .name) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $id := list "runAsUser" "runAsGroup" }}
{{- with get (first $pod.containers).securityContext $id }}
{{- if ne (int .) (get $pod.securityContext $id | int) }}
{{- fail (printf "the volumes belong to the ids of the pod: move %s to podSecurityContext" $id) }}
{{- end }}
{{- end }}
{{- end }}
{{- if le (int $pod.terminationGracePeriodSeconds) (hasKey . "preStopSleepSeconds" | ternary .preStopSleepSeconds 5 | int) }}
{{- fail "a node would be killed before it hands over its leadership: set terminationGracePeriodSeconds above preStopSleepSeconds" }}
{{- end }}
{{- if and (.affinity).podAntiAffinity (eq .spread.hosts "required") }}
{{- fail "affinity.podAntiAffinity replaces spread.hosts=required: set one" }}
{{- end }}
{{- if and .topologySpreadConstraints (eq .spread.zones "required") }}
{{- fail "topologySpreadConstraints replaces spread.zones=required: set one" }}
{{- end }}

{{- $service := .service | default dict }}
{{- range $field := list "port" "nodePort" }}
{{- if hasKey $service $field }}
{{- fail (printf "the Service has several ports: replace service.%s by service.%ss.client or service.%ss.redis" $field $field $field) }}
{{- end }}
{{- end }}
{{- if and $service.externalIPs (not (or .rootPasswordSecret .tls.requireClientCert)) }}
{{- fail "service.externalIPs would open all data to hosts outside: set rootPasswordSecret or tls.requireClientCert" }}
{{- end }}
{{- if and ($service.nodePorts | default dict | values | compact) (not (has $service.type (list "NodePort" "LoadBalancer"))) }}
{{- fail "service.nodePorts needs service.type=NodePort or LoadBalancer" }}
{{- end }}
{{- $ports := include "kvd.ports" $ | fromYaml }}
{{- range $service.extraPorts }}
{{- if hasKey $ports .name }}
{{- fail (printf "the Service has two ports %q: choose another name in service.extraPorts" .name) }}
{{- end }}
{{- $ports = set $ports .name .port }}
{{- end }}
{{- $numbers := dict }}
{{- range $port, $number := $ports }}
{{- with get $numbers (toString $number) }}
{{- fail (printf "the Service's ports %s and %s are both %v: change service.ports or service.extraPorts" . $port $number) }}
{{- end }}
{{- $numbers = set $numbers (toString $number) $port }}
{{- end }}

{{- $apply := .apply | default dict }}
{{- if and (or $apply.prune $apply.secrets $apply.envSecrets) (not $apply.document) }}
{{- fail "apply.prune, apply.secrets and apply.envSecrets need apply.document" }}
{{- end }}
{{- with $apply.document }}
{{- $document := include "kvd.document" . | fromYaml }}
{{- if and $apply.prune $.Values.rootPasswordSecret (kindIs "map" $document.users) (not (hasKey $document.users "root")) }}
{{- fail "apply.prune would delete the chart's login: add \"root: {roles: [root]}\" to the users of apply.document" }}
{{- end }}
{{- range $setting, $_ := $document.settings }}
{{- if not (kindIs "invalid" (index ($.Values.settings | default dict) (toString $setting))) }}
{{- fail (printf "two Jobs would set %s: remove it from settings or from apply.document" $setting) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The state of the namespace. Without an API server, lookup finds nothing. */}}
{{- $namespace := $.Release.Namespace }}
{{- $ca := (include "kvd.ca" $ | fromYaml).secret }}
{{- if and $ca (include "kvd.tlsSecret" $) }}
{{- with (lookup "v1" "Secret" $namespace $ca.name).data }}
{{- if not (get . $ca.key) }}
{{- fail (printf "the Secret %s has no %s: name the CA by tls.caSecret, tls.caConfigMap or tls.caKey" $ca.name $ca.key) }}
{{- end }}
{{- end }}
{{- end }}
{{- /* A parent chart may have this one twice, under two aliases. Charts before 0.13.0 lack the label. */}}
{{- if and $.Release.IsUpgrade (not (lookup "v1" "Service" $namespace (print $name "-peers"))) }}
{{- range (lookup "v1" "Service" $namespace "").items }}
{{- $former := dig "metadata" "labels" "app.kubernetes.io/name" "" . }}
{{- $isOurs := and (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name) (regexMatch (print "^" $.Chart.Name "-[0-9]+[.]") (dig "metadata" "labels" "helm.sh/chart" (print $.Chart.Name "-0.") .)) }}
{{- if and $isOurs (eq .metadata.name (print $former "-peers")) (contains "\"port\":4701," (toJson .spec.ports)) }}
{{- fail (printf "the name %s would replace the cluster %s by an empty one: set fullnameOverride=%s, or restore a backup into a new release" $name $former $former) }}
{{- end }}
{{- end }}
{{- end }}
{{- $next := printf "%s-s%d" $name (max 1 .shards | add1) }}
{{- if and $.Release.IsInstall (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-0" $next)) }}
{{- fail (printf "the claim data-%s-0 is of a further shard: install with its number of shards, or delete its claims if it was removed" $next) }}
{{- end }}
{{- range $name := include "kvd.eachShard" (list "kvd.name" $) | trim | splitList "\n---\n" }}
{{- with $.Values }}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- if $restores }}
{{- if $set }}
{{- fail (print $restores " needs a new release: uninstall this one first, or choose another name") }}
{{- end }}
{{- range untilStep 1 5 1 }}
{{- $claim := printf "data-%s-%d" $name . }}
{{- if lookup "v1" "PersistentVolumeClaim" $namespace $claim }}
{{- fail (printf "the claim %s would start the former cluster beside the restored one: delete all claims data-%s-N, or choose another release name" $claim $name) }}
{{- end }}
{{- end }}
{{- else if $set }}
{{- $claim := (first $set.spec.volumeClaimTemplates).spec }}
{{- if ne ($claim.storageClassName | default "") (.storage.className | default "") }}
{{- fail "storage.className cannot change: restore a backup into a new release" }}
{{- end }}
{{- if ne (include "kvd.mebibytes" $claim.resources.requests.storage) (include "kvd.mebibytes" .storage.size) }}
{{- fail (printf "storage.size must stay %s: enlarge each claim data-%s-N instead" $claim.resources.requests.storage $name) }}
{{- end }}
{{- $old := $set.spec.template.spec.securityContext }}
{{- $new := include "kvd.securityContext" $ | fromYaml }}
{{- if and .podSecurityContext (ne (int $old.runAsUser) (int $new.runAsUser)) (eq (int $old.fsGroup) (int $new.fsGroup)) (ne $new.fsGroupChangePolicy "Always") }}
{{- fail "the new user could not read the volumes: also change podSecurityContext.fsGroup" }}
{{- end }}
{{- if and $.Release.IsInstall (ne (int $set.spec.replicas) (int .replicas)) }}
{{- fail (printf "the StatefulSet %s exists: take it over with replicas=%d, then upgrade" $name (int $set.spec.replicas)) }}
{{- end }}
{{- else }}
{{- $job := lookup "batch/v1" "Job" $namespace (print $name "-restore") }}
{{- if and $job (not $job.status.succeeded) }}
{{- fail (printf "the restore has not succeeded: see kubectl logs job/%s-restore" $name) }}
{{- end }}
{{- $claim := printf "data-%s-%d" $name (int .replicas) }}
{{- if lookup "v1" "PersistentVolumeClaim" $namespace $claim }}
{{- fail (printf "the claim %s is of a larger cluster: install with its number of replicas, or delete the claim if its node was removed" $claim) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
