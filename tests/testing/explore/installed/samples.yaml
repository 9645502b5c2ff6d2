apiVersion: example.com/v1
kind: Note
metadata: {name: first}
spec:
  # Add fields here.
---
apiVersion: example.com/v2
kind: Note
metadata: {name: first}
---
apiVersion: example.com/v2
kind: Note
metadata: {name: second}
