apiVersion: v1
kind: List
items:
  - { apiVersion: v1, kind: Secret, metadata: { name: in-list }, stringData: { a: ZQlist } }
---
apiVersion: v1
kind: SecretList
items:
  - { metadata: { name: in-typed-list }, stringData: { a: ZQtyped } }
---
apiVersion: template.openshift.io/v1
kind: Template
metadata: { name: app }
objects:
  - { apiVersion: v1, kind: Secret, metadata: { name: inner }, stringData: { a: ZQinner } }
