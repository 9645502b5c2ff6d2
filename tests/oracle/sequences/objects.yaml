# Objects of the kinds of which ../manifests.yaml and ../generated/objects.yaml have no valid one.
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: sample}
spec:
  signerName: example.com/signer
  usages: [client auth]
  request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlHUU1FUUNBUUF3RVRFUE1BMEdBMVVFQXd3R2MyRnRjR3hsTUNvd0JRWURLMlZ3QXlFQXN5Rm1WcUZxMkxCUApUS1VwREVrVW9zUkF0ZDRWeWVUZ0FSTU5Bayt6QTNHZ0FEQUZCZ01yWlhBRFFRQ3h2MldjZVp4RG5QWWNtSno2CmVEQnhhSStNSTk0UE5sUGdDVTA3VEM3OFMwSHJKcFQ3LzdKWTZNdHpDSnR0enNnR3Npdk5kYk5KbURvelE1WWwKTU9RTAotLS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K
---
apiVersion: certificates.k8s.io/v1
kind: PodCertificateRequest
metadata: {name: sample}
spec:
  signerName: example.com/signer
  podName: web
  podUID: "1"
  serviceAccountName: default
  serviceAccountUID: "2"
  nodeName: node-1
  nodeUID: "3"
  stubPKCS10Request: MH8wMwIBADAAMCowBQYDK2VwAyEAsyFmVqFq2LBPTKUpDEkUosRAtd4VyeTgARMNAk+zA3GgADAFBgMrZXADQQCbBpNgE0n1v8J74j2h5XW9zY7K6Vj6JgDkO5tciWhdnXSEurmefHb/jPG1+rKbcjx14/OjQmfrmPIZ5rE/MNsF
---
apiVersion: certificates.k8s.io/v1
kind: ClusterTrustBundle
metadata: {name: sample}
spec:
  trustBundle: |
    -----BEGIN CERTIFICATE-----
    MIIBODCB66ADAgECAhQJMx0QwjCxvOuIk6yHh+8ki7eTyzAFBgMrZXAwETEPMA0G
    A1UEAwwGc2FtcGxlMCAXDTI2MTIyOTAyMjQyNloYDzIxMjYxMjA1MDIyNDI2WjAR
    MQ8wDQYDVQQDDAZzYW1wbGUwKjAFBgMrZXADIQCzIWZWoWrYsE9MpSkMSRSixEC1
    3hXJ5OABEw0CT7MDcaNTMFEwHQYDVR0OBBYEFL2wINkO0RkuPlkuFxoS/h5eVmgF
    MB8GA1UdIwQYMBaAFL2wINkO0RkuPlkuFxoS/h5eVmgFMA8GA1UdEwEB/wQFMAMB
    Af8wBQYDK2VwA0EA+uytYPY24XIgaiQ6fEzd8FfNvxJw5P/rDDyLolRsw8wOcTP/
    5IHHzTHpHFkFnt4mhHhdd6//Z3PwS72RIxiDDg==
    -----END CERTIFICATE-----
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata: {name: sample}
spec: {type: Limited, limited: {nominalConcurrencyShares: 5, limitResponse: {type: Queue, queuing: {queues: 16}}}}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: sample}
spec: {attachRequired: false}
---
apiVersion: example.com/v1
kind: Gizmo
metadata: {name: sample, labels: {app: gizmo}}
spec: {size: 3, tags: [a, b], parts: [{name: a, weight: 1}, {name: b}], limits: {a: 1}, free: {any: [1]}}
status: {phase: Ready}
---
apiVersion: example.com/v1
kind: Blob
metadata: {name: sample}
spec: {size: 3, tags: [a, b], limits: {a: 1}, free: {any: [1]}}
