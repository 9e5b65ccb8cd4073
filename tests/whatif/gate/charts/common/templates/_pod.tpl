{{- define "common.strategy" }}RollingUpdate{{ end }}
