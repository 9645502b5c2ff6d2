apiVersion: skaffold/v4beta11
kind: Config
build:
  local:
    push: false # Podium runs pods in the Docker engine that builds the image.
  artifacts:
    - image: hello
manifests:
  rawYaml: [hello.yaml]
deploy:
  kubectl: {}
portForward:
  - {resourceType: service, resourceName: hello, port: 80, localPort: 8080}
