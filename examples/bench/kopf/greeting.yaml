apiVersion: example.com/v1
kind: Greeting
metadata:
  name: greeting-{{ .Iteration }}
spec:
  person: person-{{ .Iteration }}
