apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [kvd.yaml]
# Name the image here as your cluster pulls it.
images:
  - name: kvd
    newName: kvd
    newTag: latest
