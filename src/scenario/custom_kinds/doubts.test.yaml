# The cases of a test in mod.rs. A mistake has the words of its doubt, and a merge patch for the sound object.
- kind: SealedSecret.bitnami.com
  spec: { encryptedData: { k: AgB= }, template: { data: { t: x } } }
  mistakes:
    Base64: { spec: { encryptedData: { k: <todo> } } }
- kind: ExternalSecret.external-secrets.io
  spec:
    data: [&user { secretKey: user, remoteRef: { key: r } }]
    target: { template: { data: { t: "a .b {{ .user | upper }} {{ (.user | fromJson).name }} {{ `{{ .c }}` }}" } } }
  mistakes:
    twice: { spec: { data: [*user, *user] } }
    ".word, which data lacks": { spec: { target: { template: { data: { u: "{{.word}}" } } } } }
    index: { spec: { target: { template: { data: { u: "{{ .user-name }}" } } } } }
    neither: { spec: { data: null, target: null } }
    of its own: { spec: { target: { deletionPolicy: Delete, creationPolicy: Merge } } }
    never refreshes: { spec: { refreshInterval: "0", target: null } }
    no longer fetches: { spec: { data: null, dataFrom: [{ extract: { key: r } }] } }
- kind: Certificate.cert-manager.io
  spec: { secretName: b, dnsNames: [a.example], issuerRef: { name: c } }
  mistakes:
    one hour: { spec: { duration: 30m, dnsNames: ["*.example"] } }
    not below: { spec: { renewBefore: 2160h } }
    both: { spec: { renewBefore: 1h, renewBeforePercentage: 10 } }
    covers: { spec: { dnsNames: [b.example] } }
- kind: SopsSecret.isindir.github.com
  spec: { secretTemplates: [{ name: b, data: { k: x } }] }
  mistakes:
    suspended: { spec: { suspend: true } }
- kind: HTTPRoute.gateway.networking.k8s.io
  spec: { parentRefs: [{ name: g, sectionName: https }], rules: [{ backendRefs: [&web { name: web, port: 80 }] }] }
  mistakes:
    no port: { spec: { rules: [{ backendRefs: [{ name: web }] }], parentRefs: [{ name: g }] } }
    redirect: { spec: { rules: [{ backendRefs: [*web], filters: [{ requestRedirect: {} }] }] } }
    absolute: { spec: { rules: [{ matches: [{ path: { value: api } }] }] } }
    weight: { spec: { rules: [{ backendRefs: [{ name: web, port: 80, weight: 0 }] }] } }
    no Service: { spec: { rules: [{ backendRefs: [{ name: web, kind: Deployment }] }] } }
    leaves: { spec: { parentRefs: [{ name: g, sectionName: http }] } }
    leaves a Gateway: { spec: { parentRefs: [{ name: g, namespace: other }] } }
- kind: HTTPRoute.gateway.networking.k8s.io
  spec: { parentRefs: [{ name: g }] }
  mistakes:
    leaves: { spec: { parentRefs: [{ name: g, sectionName: https }] } }
    a listener: { spec: { parentRefs: [{ name: g, port: 443 }] } }
- kind: Gateway.gateway.networking.k8s.io
  spec: { listeners: [&http { name: http, port: 80, protocol: HTTP }] }
  mistakes:
    same name: { spec: { listeners: [*http, *http] } }
    tls: { spec: { listeners: [*http, { name: https, port: 443, protocol: HTTPS }] } }
    no longer: { spec: { listeners: [{ name: http, port: 81, protocol: HTTP }] } }
- kind: IngressRoute.traefik.io
  spec: { routes: [{ match: Host(`a`), middlewares: [{ name: b }] }] }
  mistakes:
    other requests: { spec: { routes: [{ match: Host(`b`) }] } }
    unbalanced: { spec: { routes: [{ match: "Host(`a`) || Host(`b`", middlewares: [{ name: b }] }] } }
- kind: Middleware.traefik.io
  spec: { compress: {} }
  mistakes:
    several types: { spec: { basicAuth: { secret: u } } }
- kind: VirtualService.networking.istio.io
  spec: { gateways: [mesh, a/b, c] }
  mistakes:
    subset: { spec: { http: [{ route: [{ destination: { host: a, subset: b } }] }] } }
    ServiceEntry: { spec: { http: [{ route: [{ destination: { host: a.shop } }] }] } }
- kind: ScaledObject.keda.sh
  spec: { scaleTargetRef: { name: b }, minReplicaCount: 1, triggers: [{ type: cron, authenticationRef: { name: c } }] }
  mistakes:
    paused at 0: { metadata: { annotations: { autoscaling.keda.sh/paused-replicas: "0" } } }
    no longer scales: { metadata: { annotations: { autoscaling.keda.sh/paused: "true" } } }
    idle: { spec: { minReplicaCount: null } }
- kind: Rollout.argoproj.io
  spec: { strategy: { canary: { steps: [{ analysis: { templates: [{ templateName: b }] } }] } } }
  mistakes:
    either: { spec: { strategy: null } }
    the same: { spec: { strategy: { canary: { stableService: b, canaryService: b } } } }
    paused: { spec: { paused: true } }
    no replicas: { spec: { replicas: 0, workloadRef: { scaleDown: onsuccess } } }
- kind: Cluster.postgresql.cnpg.io
  spec: { instances: 2, storage: { size: 2Gi }, imageName: "r:5000/postgresql:16.1", bootstrap: { initdb: { owner: b } } }
  mistakes:
    hibernates: { metadata: { annotations: { cnpg.io/hibernation: "on" } } }
    fenced: { metadata: { annotations: { cnpg.io/fencedInstances: '["*"]' } } }
    too few: { spec: { postgresql: { synchronous: { number: 2 } } } }
    supervised: { spec: { instances: 1, primaryUpdateStrategy: supervised } }
    shrink: { spec: { storage: { size: 1024Mi }, imageName: "postgresql:16.2" } }
    major: { spec: { imageName: "r:5000/postgresql:17.1" } }
    shared_buffers: { spec: { resources: { requests: { memory: 512Mi } }, postgresql: { parameters: { shared_buffers: 1GB } } } }
- kind: ScheduledBackup.postgresql.cnpg.io
  spec: { cluster: { name: b }, schedule: 0 0 3 * * * }
  mistakes:
    five: { spec: { schedule: 0 3 * * * } }
- kind: Pooler.postgresql.cnpg.io
  spec: { cluster: { name: b } }
  mistakes:
    paused: { spec: { pgbouncer: { paused: true } } }
    name: { spec: { cluster: { name: a } } }
- kind: KafkaTopic.kafka.strimzi.io
  spec: { partitions: 3 }
  mistakes:
    partitions: { spec: { partitions: 2 } }
- kind: Prometheus.monitoring.coreos.com
  spec: { secrets: [b] }
  mistakes:
    paused: { spec: { paused: true } }
- { kind: RabbitmqCluster.rabbitmq.com, spec: {} }
- { kind: HTTPProxy.projectcontour.io, spec: { includes: [{ name: b }], virtualhost: { tls: { secretName: c } } } }
- { kind: Ingress.networking.k8s.io, spec: {} }
