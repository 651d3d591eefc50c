{{- /* Refuses what values.schema.json cannot express. Renders no object. */}}
{{- $name := include "kvd.name" . }}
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
{{- if and .rootPasswordSecret (gt (int .replicas) 1) (not (include "kvd.tlsSecret" $)) }}
{{- fail "rootPasswordSecret needs TLS, or no node could join or be replaced: set tls.secret or tls.certManager.enabled" }}
{{- end }}
{{- if and .monitoring.podMonitor .rootPasswordSecret (not .monitoring.loginSecret) }}
{{- fail "with rootPasswordSecret the metrics need a login: set monitoring.loginSecret" }}
{{- end }}
{{- if and .monitoring.podMonitor .networkPolicy.enabled (not .networkPolicy.monitoring) }}
{{- fail "the NetworkPolicy would block Prometheus: name its pods in networkPolicy.monitoring" }}
{{- end }}
{{- if and .restore.path (not .restore.claim) }}
{{- fail "restore.path needs restore.claim: set both to restore, and clear both afterwards" }}
{{- end }}
{{- range $option, $_ := .options }}
{{- if regexMatch "^(node-id|cluster(-id)?|members|(re)?join|replaces|stay|sharded|data-dir|.*-listen|(peer|client|redis)-address|(peer-)?tls(-cert|-key|-ca|-client-cert)?|root-password-file)$" $option }}
{{- fail (printf "options.%s is managed by the chart: remove it" $option) }}
{{- end }}
{{- end }}

{{- /* The state of the namespace. Without an API server, lookup finds nothing. */}}
{{- $namespace := $.Release.Namespace }}
{{- $next := printf "%s-s%d" $name (max 1 .shards | add1) }}
{{- if and $.Release.IsInstall (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-0" $next)) }}
{{- fail (printf "the claim data-%s-0 is of a further shard: install with its number of shards, or delete its claims if it was removed" $next) }}
{{- end }}
{{- range $name := include "kvd.eachShard" (list "kvd.name" $) | trim | splitList "\n---\n" }}
{{- with $.Values }}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- if .restore.claim }}
{{- if $set }}
{{- fail "restore.claim needs a new release: uninstall this one first, or choose another name" }}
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
