# Every value of a Secret begins with ZQ, also after decoding. The run depends on their sizes, on
# which steps change them, and on the registries of the pull secrets.
version: 1
name: secrets
duration: 50s
initial: running
cluster:
  nodes: [{ name: w, count: 1 }]
  images: { registries: { hub.example: { private: true } } }
workload:
  - file: listed.yaml
  - manifest: { apiVersion: v1, kind: Secret, metadata: { name: Not_Stored }, stringData: { a: ZQrefused } }
  - copies: 11
    manifest: { apiVersion: v1, kind: Secret, metadata: { name: "s{copy}" }, stringData: { a: "ZQcopy{copy}" } }
  - manifest:
      apiVersion: v1
      kind: Secret
      metadata:
        name: login
        annotations:
          kubectl.kubernetes.io/last-applied-configuration: '{"kind":"Secret","stringData":{"a":"ZQlast"}}'
          kapp.k14s.io/original: '{"stringData":{"a":"ZQoriginal"}}'
      data: { b: WlFlbmNvZGVk }
      stringData: { a: ZQfirst }
      stringdata: { a: ZQtypo }
  - manifest:
      apiVersion: v1
      kind: Secret
      metadata: { name: pull }
      type: kubernetes.io/dockerconfigjson
      # {"auths":{"https://hub.example/ZQ/":{"password":"ZQpull"}}}
      data: { .dockerconfigjson: eyJhdXRocyI6eyJodHRwczovL2h1Yi5leGFtcGxlL1pRLyI6eyJwYXNzd29yZCI6IlpRcHVsbCJ9fX0= }
steps:
  - at: 5s
    apply:
      - manifest:
          apiVersion: v1
          kind: Pod
          metadata: { name: early }
          spec: { imagePullSecrets: [{ name: pull }], containers: [{ name: a, image: hub.example/a:1 }] }
  - { at: 10s, apply: [{ manifest: { apiVersion: v1, kind: Secret, metadata: { name: login }, stringData: { a: ZQother } } }] }
  - { at: 12s, apply: [{ manifest: { apiVersion: v1, kind: Secret, metadata: { name: login }, stringData: { a: ZQother } } }] }
  - { at: 14s, patch: { kind: Secret, name: login, fields: { stringData: { a: ZQpatch } } } }
  - { at: 16s, patch: { kind: Secret, name: login, fields: { stringData: { a: ZQpatch } } } }
  - at: 20s
    patch:
      kind: Secret
      name: pull
      fields: { stringData: { .dockerconfigjson: '{"auths": {"other.example": {"auth": "ZQnew"}}}' } }
  - at: 25s
    apply:
      - manifest:
          apiVersion: v1
          kind: Pod
          metadata: { name: late }
          spec: { imagePullSecrets: [{ name: pull }], containers: [{ name: a, image: hub.example/b:1 }] }
expectations:
  - { atEnd: true, description: fails so that it can be minimized, etcdLeaderChanges: { atLeast: 5 } }
