{{- /* A pod template that differs for each number, as the workloads of a real cluster do. */ -}}
{{- define "pod" }}
  template:
    metadata:
      labels: {app: app-{{ .number }}, team: team-{{ mod .number 9 }}}
    spec:
      restartPolicy: {{ .restartPolicy }}
      volumes: [{name: scratch, emptyDir: {}}]
      containers:
        - name: app-{{ .number }}
          image: registry.example.com/team/app-{{ .number }}:1.{{ .number }}
          args: ["--shard={{ .number }}"]
          ports: [{name: http, containerPort: {{ add 8000 (mod .number 50000) }}}]
          env:
          {{- range until 6 }}
            - {name: VALUE_{{ . }}, value: "{{ $.number }}-{{ . }}"}
          {{- end }}
          resources:
            requests: {cpu: {{ add 5 (mod .number 7) }}m, memory: {{ add 8 (mod .number 13) }}Mi}
            limits: {memory: 256Mi}
          volumeMounts: [{name: scratch, mountPath: /tmp}]
          {{- if eq .restartPolicy "Always" }}
          readinessProbe:
            httpGet: {path: /ready/{{ .number }}, port: http}
          {{- end }}
{{- end }}
