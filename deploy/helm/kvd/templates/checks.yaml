{{- /* Refuses what values.schema.json cannot express. Renders no object. */}}
{{- $name := include "kvd.name" . }}
{{- $restores := include "kvd.restores" . }}
{{- with .Values }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,39}$" $name) }}
{{- fail (printf "the name %q must begin with a letter, and have no dot and at most 40 characters: choose another release name" $name) }}
{{- end }}
{{- if not .image.repository }}
{{- fail "image.repository is required, because no image is published: build deploy/Dockerfile, and push it to your registry" }}
{{- end }}
{{- if regexMatch "[:@][^/]*$" .image.repository }}
{{- fail "image.repository has a tag or a digest: move it to image.tag, as TAG or TAG@DIGEST" }}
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
{{- if has .name (list "data" "secrets" "backups") }}
{{- fail (printf "the chart has a volume %q: choose another name in extraVolumes" .name) }}
{{- end }}
{{- $volumes = append $volumes .name }}
{{- end }}
{{- range .extraVolumeMounts }}
{{- if not (has .name $volumes) }}
{{- fail (printf "extraVolumeMounts names the volume %q: add it to extraVolumes" .name) }}
{{- end }}
{{- end }}
{{- range $option, $_ := .options }}
{{- if regexMatch "^(node-id|cluster(-id)?|members|(re)?join|replaces|stay|sharded|data-dir|.*-listen|(peer|client|redis)-address|(peer-)?tls(-cert|-key|-ca|-client-cert)?|root-password-file)$" $option }}
{{- fail (printf "options.%s is managed by the chart: remove it" $option) }}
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
