apiVersion: v1
kind: List
items:
- {apiVersion: extensions/v1beta1, kind: Ingress, metadata: {name: web}}
- {apiVersion: policy/v1beta1, kind: PodSecurityPolicy, metadata: {name: strict}}
- {apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: 123456}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: web}, dta: {a: b}}
