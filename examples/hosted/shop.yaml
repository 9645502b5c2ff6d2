apiVersion: example.com/v1
kind: HostedDatabase
metadata: {name: shop, namespace: default}
spec: {gigabytes: 10}
