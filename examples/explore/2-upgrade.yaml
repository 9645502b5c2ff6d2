apiVersion: example.com/v1
kind: Wiki
metadata: {name: docs}
spec: {version: "2", plugins: {search: false}}
