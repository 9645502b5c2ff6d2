apiVersion: example.com/v1
kind: Wiki
metadata: {name: docs}
spec: {version: "1", plugins: {search: true}}
