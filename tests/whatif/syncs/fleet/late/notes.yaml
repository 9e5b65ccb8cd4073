apiVersion: v1
kind: ConfigMap
metadata: { name: notes, namespace: shop }
immutable: true
data: { text: one }
