{{- if .Values.tls.certManager.enabled }}
{{- $name := include "kvd.name" . }}
{{- $domain := .Values.clusterDomain | default "cluster.local" }}
{{- $issuer := .Values.tls.certManager.issuerRef | default (dict "name" (print $name "-ca")) | toJson }}
{{- $namespace := .Release.Namespace -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  secretName: {{ include "kvd.tlsSecret" . }}
  issuerRef: {{ $issuer }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  commonName: {{ $name }}
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - {{ $name }}
    - {{ $name }}.{{ $namespace }}
    - {{ $name }}.{{ $namespace }}.svc
    - {{ $name }}.{{ $namespace }}.svc.{{ $domain }}
    # For kubectl port-forward.
    - localhost
    # All five pods, so that a resize needs no new certificate.
    {{- range $shard := include "kvd.eachShard" (list "kvd.name" .) | trim | splitList "\n---\n" }}
    {{- range until 5 }}
    - {{ $shard }}-{{ . }}.{{ $shard }}-peers
    - {{ $shard }}-{{ . }}.{{ $shard }}-peers.{{ $namespace }}.svc
    {{- end }}
    {{- end }}
    {{- if .Values.shards }}
    - {{ $name }}-shards
    - {{ $name }}-shards.{{ $namespace }}
    - {{ $name }}-shards.{{ $namespace }}.svc
    - {{ $name }}-shards.{{ $namespace }}.svc.{{ $domain }}
    {{- end }}
    {{- range .Values.tls.certManager.dnsNames }}
    - {{ quote . }}
    {{- end }}
{{- if and .Values.tls.requireClientCert (not .Values.tls.clientSecret) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-client
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  secretName: {{ include "kvd.clientSecret" . }}
  issuerRef: {{ $issuer }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  commonName: {{ $name }}-client
  usages: [digital signature, client auth]
  # With this URI, the holder cannot join as a node.
  uris: ["kvd://user/{{ $name }}-client"]
{{- end }}
{{- if not .Values.tls.certManager.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-ca
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  ca: {secretName: {{ $name }}-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $name }}-ca
  secretName: {{ $name }}-ca
  issuerRef: {name: {{ $name }}-self-signed}
  duration: 87600h
  # The key stays, so that nodes trust each other across a renewal.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  {{- include "kvd.metadata" (list .) | nindent 2 }}
spec:
  selfSigned: {}
{{- end }}
{{- end }}
