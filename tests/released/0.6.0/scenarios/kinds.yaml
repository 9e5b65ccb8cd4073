version: 1
rows:
  - kinds: [Worker.example.com]
    reads: [spec.image, spec.size]
    ignores: [spec.description]
    gives:
      - apiVersion: apps/v1
        kind: Deployment
        spec:
          replicas: ${object.spec.?size.orValue(2)}
          selector: { matchLabels: { worker: "${object.metadata.name}" } }
          template:
            metadata: { labels: { worker: "${object.metadata.name}" } }
            spec: { containers: [{ name: main, image: "${object.spec.image}" }] }
