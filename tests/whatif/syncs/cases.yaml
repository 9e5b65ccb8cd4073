# Changes of the folder fleet. The right results are model-labelled, from the source and the documentation of each project.
# `before` is committed, and `change` is asked about. `twin` follows it, and must pass. `twinBefore` is committed in a second try,
# which must pass too. An edit is [FILE, TEXT] to append, [FILE, OLD, NEW] to replace, or [FILE] to delete. A map is a manifest.
parts:
  - &claim { apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: data, annotations: {} },
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }
  - &login { apiVersion: v1, kind: Secret, metadata: { name: login, annotations: {} }, stringData: { word: a } }
  - &job { apiVersion: batch/v1, kind: Job, metadata: { name: fill, annotations: {} },
      spec: { template: { spec: { restartPolicy: Never, volumes: [], containers: [{ name: main, image: "fill:1", env: [] }] } } } }
  - &usesLogin "env: [{ name: WORD, valueFrom: { secretKeyRef: { name: login, key: word } } }]"
  - &usesClaim "volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]"
  - &none "annotations: {}"
  - &inShop [cluster/web.yaml, "  targetNamespace: shop"]
  - &kustomized [web/kustomization.yaml, "resources: [web.yaml]"]
  - &project { apiVersion: argoproj.io/v1alpha1, kind: AppProject, metadata: { name: default, namespace: argocd },
      spec: { sourceRepos: ["https://git.example/team/*"], destinations: [{ server: "*", namespace: blog }] } }
  - &route { apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: { name: site },
      spec: { parentRefs: [{ name: main, namespace: edge }], rules: [{ backendRefs: [{ name: web, namespace: shop, port: 80 }] }] } }
  - &grant { apiVersion: gateway.networking.k8s.io/v1beta1, kind: ReferenceGrant, metadata: { name: routes, namespace: shop },
      spec: { from: [{ group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: blog }], to: [{ group: "", kind: Service }] } }
  - &gateway { apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: { name: main, namespace: edge },
      spec: { gatewayClassName: a, listeners: [{ name: http, port: 80, protocol: HTTP, allowedRoutes: { namespaces: { from: All } } }] } }
  - &sealed { apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: { name: login, annotations: {} },
      spec: { encryptedData: { word: AgB1 } } }
  - &store { apiVersion: external-secrets.io/v1, kind: ClusterSecretStore, metadata: { name: vault }, spec: { provider: {} } }
  - &external { apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: { name: mail },
      spec: { secretStoreRef: { kind: ClusterSecretStore, name: vault }, data: [{ secretKey: user, remoteRef: { key: a } }] } }
  - &rollout { apiVersion: argoproj.io/v1alpha1, kind: Rollout, metadata: { name: blog },
      spec: { replicas: 3, workloadRef: { apiVersion: apps/v1, kind: Deployment, name: blog }, strategy: { canary: {} } } }
  - &scaler { apiVersion: keda.sh/v1alpha1, kind: ScaledObject, metadata: { name: blog, annotations: {} },
      spec: { scaleTargetRef: { name: blog, kind: Deployment }, minReplicaCount: 2, triggers: [{ type: cron, metadata: {} }] } }
  - &database { apiVersion: postgresql.cnpg.io/v1, kind: Cluster, metadata: { name: db },
      spec: { instances: 2, storage: { size: 1Gi }, bootstrap: { initdb: { secret: { name: login } } } } }
  - &broken { apiVersion: apps/v1, kind: Deployment, metadata: { name: spare, namespace: shop }, spec: { replicas: many } }
  - &plugin [argo/values.yaml, "configs: { cmp: { plugins: { build: { generate: { command: [sh, -c], args: [kustomize build] } } } } }"]
  - &set { apiVersion: argoproj.io/v1alpha1, kind: ApplicationSet, metadata: { name: sites, namespace: argocd },
      spec: { goTemplate: true, generators: [{ list: { elements: [{ folder: sites/shop-front }] } }],
        template: { metadata: { name: "{{ .folder | base | trunc 4 }}" }, spec: { project: default,
          source: { repoURL: "https://git.example/team/fleet", path: "{{ .folder }}" },
          destination: { name: in-cluster, namespace: '{{ splitList "/" .folder | first }}' } } } } }

rendering:
  Kustomize refuses a repeated key in a plain folder:
    change: [[web/web.yaml, "replicas:", "replicas: 1\n  replicas:"]]
    expect: [1, sync.render, has the key spec.replicas twice]
  and in a chart of Flux:
    change: [[api/templates/api.yaml, "replicas:", "replicas: 1\n  replicas:"]]
    expect: [1, sync.render]
  but Argo CD takes its last value:
    change: [[blog/blog.yaml, "replicas:", "replicas: 1\n  replicas:"]]
    expect: [0, nothing changes]
  a chart that no longer renders is blocked:
    change: [[api/templates/api.yaml, "{{ .Values.a.b }}"]]
    expect: [1, sync.render, nil pointer]
  an overlay that nothing deploys is not judged:
    before: [[old/kustomization.yaml, "resources: [spare.yaml]"], [old/spare.yaml, *login]]
    change: [[old/spare.yaml, *broken]]
    expect: [0, nothing deploys old]
  a generator that is not followed may deploy that overlay:
    before: [[cluster/set.yaml, *set], [cluster/set.yaml, "list:", "clusters:"], [cluster/set.yaml, "{{ .folder }}", "old/{{ .name }}"]]
    change: [[old/prod/spare.yaml, *broken]]
    expect: [1, spec.replicas]
  the file of another tool is no manifest:
    change: [[catalog-info.yaml, { apiVersion: backstage.io/v1alpha1, kind: Component, metadata: { name: web }, spec: { type: service } }]]
    expect: [0, nothing changes]
  an ApplicationSet has the functions of Sprig:
    before: [[cluster/set.yaml, *set], [sites/shop-front/login.yaml, *login]]
    change: [[sites/shop-front/claim.yaml, *claim]]
    expect: [0, Application/argocd/shop, sites/data]
  a plugin that only runs Kustomize is followed:
    before: [*plugin, [blog/kustomization.yaml, "resources: [blog.yaml]"], [cluster/blog.yaml, "    plugin: { name: build }"]]
    change: [[blog/blog.yaml, "replicas: 2", "replicas: 3"]]
    expect: [0, 1 pod added, the plugin build runs kustomize build]
  any other plugin is not:
    before: [*plugin, [argo/values.yaml, kustomize build, kustomize build | envsubst], [blog/kustomization.yaml, "resources: [blog.yaml]"],
      [cluster/blog.yaml, "    plugin: { name: build }"]]
    change: [[blog/blog.yaml, "replicas: 2", "replicas: 3"]]
    expect: [4, plugin.name]
  an image of Flux replaces the entry of the kustomization:
    before: [*kustomized, [web/kustomization.yaml, "images: [{ name: web, newName: r.example/web }]"],
      [cluster/web.yaml, "  images: [{ name: web, newTag: v2 }]"]]
    change: [[cluster/web.yaml, v2, "v 3"]]
    expect: [1, has a space]
    twin: [[cluster/web.yaml, "v 3", v3]]
  a prefix of Argo CD replaces that of the kustomization:
    before: [[blog/kustomization.yaml, "{ resources: [blog.yaml], namePrefix: prod- }"]]
    change: [[cluster/blog.yaml, "    kustomize: { namePrefix: prod- }"]]
    expect: [0, nothing changes]
  Flux drops a misspelt field of a kustomization:
    before: [*kustomized]
    change: [[web/kustomization.yaml, resources, resource]]
    expect: [1, shop/web is deleted]
  a variable changes behind an operator that is not simulated:
    before: [[cluster/web.yaml, "  postBuild: { substitute: { tag: v3, note: a } }"], [web/web.yaml, "web:1", "web:${tag#v}"]]
    change: [[cluster/web.yaml, v3, v4]]
    expect: [4, its operator is not simulated]
    twin: [[cluster/web.yaml, "v4, note: a", "v3, note: b"]]
  Flux applies what Argo CD would skip:
    before: [[web/web.yaml, *none, "annotations: { argocd.argoproj.io/hook: Skip }"]]
    change: [[web/web.yaml, "env: []", "resources: { requests: { cpu: 5000 } }"]]
    expect: [1, shop/web does not finish]
  a rollback is an assumption:
    before: [[cluster/api.yaml, "  upgrade: { remediation: { retries: 3 } }"]]
    change: [[api/templates/api.yaml, "env: []", "env: [{ name: A, value: b }]"]]
    expect: [0, neither rolls back nor uninstalls]
  an ignored file is pruned:
    before: [[web/README.md, a]]
    change: [[.sourceignore, /web/web.yaml]]
    expect: [1, shop/web is deleted]
    twin: [[cluster/sync.yaml, "  ignore: '!web.yaml'"]]
  a kustomization can't load an ignored file:
    before: [*kustomized]
    change: [[web/.sourceignore, web.yaml]]
    expect: [1, sync.render, kustomize fails]
  settings for a directory turn Kustomize off:
    before: [[blog/kustomization.yaml, "{ apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization, resources: [blog.yaml] }"]]
    change: [[cluster/blog.yaml, "    directory: { recurse: true }"]]
    expect: [1, sync.directory]
    twin: [[cluster/blog.yaml, "recurse: true", "recurse: false"]]
  Argo CD loads no file from outside a kustomization:
    before: [[blog/kustomization.yaml, "resources: [blog.yaml]"]]
    change: [[shared/login.yaml, *login], [blog/kustomization.yaml, "]", ", ../shared/login.yaml]"]]
    expect: [4, sync.build-options]
  Argo CD fills in the revision:
    before: [[blog/kustomization.yaml, "resources: [blog.yaml]"]]
    change: [[cluster/blog.yaml, "    kustomize: { images: ['blog:$ARGOCD_APP_REVISION'] }"]]
    expect: [0, "blog/blog: 2 pods replaced"]
  an upgrade lacks what only an installation has:
    before: [[api/templates/login.yaml, *login], [api/templates/api.yaml, "env: []", *usesLogin]]
    change: [[api/templates/login.yaml, "---", "{{ if .Release.IsInstall }}"], [api/templates/login.yaml, "{{ end }}"]]
    expect: [4, "still-needed:Secret/office/login"]
  a chart begins to fail in upgrades:
    change: [&failing [api/templates/api.yaml, '{{ if .Release.IsUpgrade }}{{ fail "no" }}{{ end }}']]
    expect: [4, sync.upgrade]
    twinBefore: [*failing]
  a repaired build removes nothing:
    before: [[cluster/api.yaml], [late/kustomization.yaml, "{ namespace: shop, resources: [api.yaml, misspelt] }"],
      [late/api.yaml, { apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: { name: api }, spec: { interval: 1m,
        chart: { spec: { chart: ./api, sourceRef: { kind: GitRepository, name: flux-system, namespace: flux-system } } } } }]]
    change: [[late/kustomization.yaml, ", misspelt", ""]]
    expect: [0, still deployed as at HEAD~1, "shop/api: 2 pods added"]
  a repair is judged against the last version that rendered:
    before: [[web/kustomization.yaml, "resources: [web.yaml, misspelt]"], [web/web.yaml, "replicas: 2", "replicas: 0"]]
    change: [[web/kustomization.yaml, ", misspelt", ""]]
    expect: [1, scaled from 2 to 0]
    twin: [[web/web.yaml, "replicas: 0", "replicas: 2"]]
  the samples of a test are not deployed:
    before: [*kustomized]
    change: [[web/check/job.yaml, *job]]
    expect: [4, no kustomization that is deployed lists it]
    twin: [[web/check/test.yaml, { apiVersion: cli.kyverno.io/v1alpha1, kind: Test, metadata: { name: a } }]]

applying:
  another release name uninstalls the release:
    before: [&withClaim [api/templates/claim.yaml, *claim]]
    change: [[cluster/api.yaml, "  releaseName: other"]]
    expect: [1, "lost-data:PersistentVolumeClaim/office/data", Flux uninstalls the old release]
    twin: [[cluster/api.yaml, other, api]]
  another storage namespace does so too:
    change: [[cluster/api.yaml, "  storageNamespace: shop"]]
    expect: [1, "outage:Service/office/api"]
  another name of the chart does so too:
    change: [[api/Chart.yaml, "name: api", "name: backend"]]
    expect: [1, Flux uninstalls]
    twin: [[cluster/api.yaml, "  upgrade: { chartNameChangeStrategy: InPlaceUpdate }"]]
  a renamed HelmRelease does so too:
    before: [*withClaim]
    change: [[cluster/api.yaml, "name: api", "name: backend"]]
    expect: [1, lost-data]
    twinBefore: [[cluster/api.yaml, "  suspend: true"]]
  a renamed Application may delete its objects:
    change: [[cluster/blog.yaml, "name: blog", "name: news"]]
    expect: [4, sync.move]
    twinBefore: [[cluster/blog.yaml, resources-finalizer.argocd.argoproj.io, ""]]
  an Application takes its objects with it:
    before: [[cluster/blog.yaml, "[]", "[Prune=false]"]]
    change: [[cluster/blog.yaml]]
    expect: [1, blog/blog is deleted]
    twinBefore: [[cluster/blog.yaml, Prune=false, Delete=false]]
  Flux does not read the policy of Helm:
    before: [*inShop, [web/claim.yaml, *claim], [web/claim.yaml, *none, "annotations: { helm.sh/resource-policy: keep }"]]
    change: [[web/claim.yaml]]
    expect: [1, lost-data]
    twinBefore: [[web/claim.yaml, "helm.sh/resource-policy: keep", "kustomize.toolkit.fluxcd.io/prune: disabled"]]
  a renamed Deployment needs PruneLast:
    change: [[blog/blog.yaml, "{}, name: blog", "{}, name: news"], [cluster/blog.yaml, "[]", "[PruneLast=true]"]]
    accept: removed:Deployment
    expect: [0, "blog/news: 2 pods added"]
  a renamed Deployment without it has an outage:
    change: [[blog/blog.yaml, "{}, name: blog", "{}, name: news"]]
    accept: removed:Deployment
    expect: [1, "outage:Service/blog/blog"]
  Flux has no default namespace:
    change: [[web/job.yaml, *job]]
    expect: [1, namespace not specified]
    twin: [*inShop]
  an object without a namespace never existed:
    before: [[web/claim.yaml, *claim]]
    change: [*inShop]
    expect: [0, shop/data created]
  force replaces any kind:
    change: [[late/notes.yaml, one, two]]
    expect: [1, field is immutable]
    twin: [[cluster/late.yaml, "  force: true"]]
  force loses the data of a claim:
    before: [*inShop, [web/claim.yaml, *claim], [cluster/web.yaml, "  force: true"]]
    change: [[web/claim.yaml, ReadWriteOnce, ReadWriteMany]]
    expect: [1, lost-data, Flux deletes]
  force ends all pods for a new selector:
    before: [[cluster/web.yaml, "  force: true"]]
    change: [[web/web.yaml, "app: web", "app: site"]]
    expect: [1, "outage:Service/shop/web"]
  force runs a changed Job again:
    before: [*inShop, [web/job.yaml, *job], [cluster/web.yaml, "  force: true"]]
    change: [[web/job.yaml, "fill:1", "fill:2"]]
    expect: [0, "shop/fill: 1 pod"]
  Flux knows no hooks, but can skip a Job:
    before: [*inShop, [web/job.yaml, *job], [web/job.yaml, *none, "annotations: { helm.sh/hook: pre-upgrade }"]]
    change: [[web/job.yaml, "fill:1", "fill:2"]]
    expect: [1, blocked.refused]
    twin: [[web/job.yaml, "helm.sh/hook: pre-upgrade", "kustomize.toolkit.fluxcd.io/ssa: IfNotPresent"]]
  Replace and Force delete in each sync:
    change: [[blog/blog.yaml, *none, "annotations: { argocd.argoproj.io/sync-options: 'Force=true,Replace=true' }"]]
    expect: [1, Argo CD deletes]
    twin: [[blog/blog.yaml, ",Replace=true", ""]]
  and once more in the sync that removes them:
    before: [[blog/blog.yaml, *none, "annotations: { argocd.argoproj.io/sync-options: 'Force=true,Replace=true' }"]]
    change: [[blog/blog.yaml, "argocd.argoproj.io/sync-options: 'Force=true,Replace=true'", ""]]
    expect: [1, Argo CD deletes]
  ignored differences need their option:
    before: [[cluster/blog.yaml, "  ignoreDifferences: [{ group: apps, kind: Deployment, jsonPointers: [/spec/replicas] }]"]]
    change: [[blog/blog.yaml, "replicas: 2", "replicas: 0"]]
    expect: [1, blog/blog]
    twin: [[cluster/blog.yaml, "[]", "[RespectIgnoreDifferences=true]"]]
  Flux ignores the fields of its target:
    before: [[cluster/web.yaml, "  ignore: [{ paths: [/spec/replicas], target: { kind: Stateful.* } }]"]]
    change: [[web/web.yaml, "replicas: 2", "replicas: 0"]]
    expect: [1, shop/web]
    twinBefore: [[cluster/web.yaml, Stateful, Deploy]]
  a field is no longer ignored:
    before: [[cluster/web.yaml, "  ignore: [{ paths: [/spec/replicas] }]"]]
    change: [[cluster/web.yaml, replicas, paused]]
    expect: [4, sync.ignored-fields]
    twin: [[cluster/web.yaml, paused, "paused, /spec/replicas"]]
  an Application prunes the objects of a removed source:
    before: [[cluster/blog.yaml, resources-finalizer.argocd.argoproj.io, ""], [more/login.yaml, *login],
      [cluster/blog.yaml, "  sources:\n    - { repoURL: 'https://git.example/team/fleet', path: more }"],
      [cluster/blog.yaml, &second "    - { repoURL: 'https://git.example/team/fleet', path: blog }"]]
    change: [[cluster/blog.yaml, *second, ""]]
    expect: [1, blog/blog is deleted]
  an encrypted Secret needs decryption:
    before: [*inShop, [cluster/web.yaml, &decryption "  decryption: { provider: sops }"],
      [web/login.yaml, { apiVersion: v1, kind: Secret, metadata: { name: login }, sops: {} }]]
    change: [[cluster/web.yaml, *decryption, ""]]
    expect: [1, sync.decryption]
  the labels of a managed namespace apply:
    before: [[cluster/blog.yaml, "[]", "[CreateNamespace=true]"]]
    change: [[blog/blog.yaml, "blog:1", "blog:2"],
      [cluster/blog.yaml, "syncOptions", "managedNamespaceMetadata: { labels: { pod-security.kubernetes.io/enforce: restricted } }, syncOptions"]]
    expect: [1, restricted]
  a renamed budget is no removal:
    before: [[blog/budget.yaml, { apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: { name: one },
      spec: { maxUnavailable: 1, selector: { matchLabels: { app: blog } } } }]]
    change: [[blog/budget.yaml, one, two], [blog/budget.yaml, blog, blogs]]
    expect: [4, "removed:PodDisruptionBudget"]
    twin: [[blog/budget.yaml, blogs, blog]]
  two Kustomizations deploy one workload:
    change: [[cluster/late.yaml, ./late, ./web]]
    expect: [4, sync.shared]
  an Application leaves the namespace of Argo CD:
    before: [[cluster/blog.yaml, resources-finalizer.argocd.argoproj.io, ""]]
    change: [[cluster/blog.yaml, "namespace: argocd", "namespace: blog"]]
    expect: [4, only in argocd]
  a second NetworkPolicy only allows more in the direction of the first:
    before: [[blog/first.yaml, &policy { apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: { name: first },
      spec: { podSelector: {}, policyTypes: [Egress] } }]]
    change: [[blog/second.yaml, *policy], [blog/second.yaml, first, second], [blog/second.yaml, Egress, Ingress]]
    expect: [4, it isolates pods that run]
    twin: [[blog/second.yaml, Ingress, Egress]]
  a renamed NetworkPolicy allows the same:
    before: [[blog/first.yaml, *policy]]
    change: [[blog/first.yaml, first, second], [blog/first.yaml, "{}", &narrower "{ matchLabels: { a: b } }"]]
    expect: [4, NetworkPolicy blog/first]
    twin: [[blog/first.yaml, *narrower, "{}"]]
  the claim of an old pod with a nodeName is bound:
    before: [[blog/claim.yaml, *claim], [blog/blog.yaml, "containers:", "nodeName: one\n      volumes: []\n      containers:"],
      [blog/blog.yaml, "volumes: []", *usesClaim]]
    change: [[blog/blog.yaml, "blog:1", "blog:2"]]
    expect: [0, "blog/blog: 2 pods replaced"]
  a project forbids a kind:
    before: [[cluster/project.yaml, *project]]
    change: [[blog/class.yaml, { apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: { name: high }, value: 1 }]]
    expect: [1, does not permit the kind PriorityClass]
    twin: [[cluster/project.yaml, sourceRepos, "clusterResourceWhitelist: [{ group: '*', kind: '*' }], sourceRepos"]]
  a star in sourceRepos ends at a slash:
    before: [[cluster/project.yaml, *project]]
    change: [[cluster/project.yaml, "team/*", "*"]]
    expect: [1, does not permit the repository]
    twin: [[cluster/project.yaml, "example/*", "example/**"]]
  a project loses a namespace:
    before: [[cluster/project.yaml, *project]]
    change: [[cluster/project.yaml, blog, news]]
    expect: [1, sync.project]
    twin: [[cluster/project.yaml, news, "b*"]]

order:
  a hook waits for the claim of a later wave:
    change: [[blog/claim.yaml, *claim], [blog/job.yaml, *job], [blog/job.yaml, "volumes: []", *usesClaim],
      [blog/job.yaml, *none, "annotations: { argocd.argoproj.io/hook: Sync, argocd.argoproj.io/sync-wave: '-1' }"]]
    expect: [1, "sync.order:Job", wave -1 of Application/argocd/blog]
    twin: [[blog/job.yaml, "'-1'", "'0'"]]
  a claim waits for the pod of a later wave:
    change: [[blog/claim.yaml, *claim], [blog/job.yaml, *job], [blog/job.yaml, "volumes: []", *usesClaim],
      [blog/claim.yaml, *none, "annotations: { argocd.argoproj.io/sync-wave: '-1' }"]]
    expect: [4, "maybe-sync.order:PersistentVolumeClaim"]
  a hook waits for a generated Secret:
    change: [[blog/login.yaml, *sealed], [blog/job.yaml, *job], [blog/job.yaml, "env: []", *usesLogin],
      [blog/job.yaml, *none, "annotations: { argocd.argoproj.io/hook: PreSync }"], [blog/job.yaml, 'name: "fill"', "generateName: fill-"]]
    expect: [1, "it needs Secret blog/login, which comes later"]
    twin: [[blog/job.yaml, PreSync, PostSync]]
  an ExternalSecret waits for its store:
    change: [[blog/store.yaml, *store], [blog/mail.yaml, *external],
      [blog/mail.yaml, 'name: "mail"', "name: mail, annotations: { argocd.argoproj.io/sync-wave: '-1' }"]]
    expect: [4, "maybe-sync.order:ExternalSecret"]
    twin: [[blog/mail.yaml, "'-1'", "'1'"]]
  a hook never ends:
    change: [[blog/job.yaml, *job], [blog/job.yaml, '"fill:1"', "busybox, command: [sleep, '9000']"],
      [blog/job.yaml, *none, "annotations: { argocd.argoproj.io/hook: PostSync }"]]
    expect: [4, it is not complete]
    twin: [[blog/job.yaml, "9000", "90"]]
  a hook outlasts the run, but not its timeout:
    before: [[cluster/api.yaml, "  timeout: 1h"]]
    change: [[api/templates/job.yaml, *job], [api/templates/job.yaml, '"fill:1"', "busybox, command: [sleep, '9000']"],
      [api/templates/job.yaml, *none, "annotations: { helm.sh/hook: post-upgrade }"]]
    expect: [4, it is not complete, --until]
    twin: [[api/templates/job.yaml, "9000", "90"]]
  Flux waits for a claim without a pod:
    before: [*inShop, [cluster/web.yaml, "  wait: true"]]
    change: [[web/claim.yaml, *claim]]
    expect: [4, "maybe-sync.order:PersistentVolumeClaim"]
    twin: [[web/job.yaml, *job], [web/job.yaml, "volumes: []", *usesClaim]]
  a migration comes before its database:
    change: [[blog/job.yaml, *job], [blog/job.yaml, "env: []", "env: [{ name: DB_HOST, value: 'db:80' }]"],
      [blog/job.yaml, *none, "annotations: { argocd.argoproj.io/hook: PreSync }"],
      [blog/db.yaml, { apiVersion: v1, kind: Service, metadata: { name: db }, spec: { selector: { app: blog }, ports: [{ port: 80 }] } }]]
    expect: [4, it has the address of Service blog/db]
    twin: [[blog/job.yaml, PreSync, PostSync]]
  an upgrade takes longer than its timeout:
    change: [[cluster/api.yaml, "  timeout: 1m0s"], [api/templates/api.yaml, "api:1", "api:2"],
      [api/templates/api.yaml, "replicas: 2", "replicas: 2\n  minReadySeconds: 70"]]
    expect: [4, spec.timeout of 60 s]
    twin: [[cluster/api.yaml, "  upgrade: { timeout: 4m }"]]
  a hook of Helm waits for a Secret of its release:
    change: [[api/templates/login.yaml, *login], [api/templates/job.yaml, *job], [api/templates/job.yaml, "env: []", *usesLogin],
      [api/templates/job.yaml, *none, "annotations: { helm.sh/hook: pre-upgrade }"]]
    expect: [1, Helm keeps waiting]
    twin: [[api/templates/job.yaml, pre-upgrade, pre-install]]
  an upgrade runs no hook of the installation:
    change: [[api/templates/login.yaml, *login], [api/templates/api.yaml, "env: []", *usesLogin],
      [api/templates/login.yaml, *none, "annotations: { helm.sh/hook: pre-install }"]]
    expect: [4, "Secret office/login, which no manifest creates"]
    twin: [[api/templates/login.yaml, pre-install, pre-upgrade]]
  a hook is deleted after its success:
    before: [[blog/login.yaml, *login], [blog/blog.yaml, "env: []", *usesLogin]]
    change: [[blog/login.yaml, *none, "annotations: { argocd.argoproj.io/hook: PreSync, argocd.argoproj.io/hook-delete-policy: HookSucceeded }"]]
    expect: [4, deleted after each sync]
  a workload becomes such a hook:
    change: [[blog/blog.yaml, *none, "annotations: { argocd.argoproj.io/hook: Sync, argocd.argoproj.io/hook-delete-policy: HookSucceeded }"]]
    expect: [4, "removed:Deployment/blog/blog"]
  a Service is created again as a hook:
    change: [[blog/blog.yaml, "{ name: blog }", "{ name: blog, annotations: { helm.sh/hook: post-install } }"]]
    expect: [1, "Argo CD deletes Service blog/blog, and creates it again"]
  a Service without pods is created again as a hook:
    before: [[blog/blog.yaml, "replicas: 2", "replicas: 0"]]
    change: [[blog/blog.yaml, "{ name: blog }", "{ name: blog, annotations: { helm.sh/hook: post-install } }"]]
    expect: [4, another address]
  a Kustomization waits for a Secret of its dependant:
    before: [[cluster/web.yaml, "  wait: true"], [cluster/late.yaml, "  targetNamespace: shop"]]
    change: [[late/login.yaml, *login], [web/web.yaml, "env: []", *usesLogin]]
    expect: [1, "comes later, with Kustomization/flux-system/late"]
    twin: [[cluster/web.yaml, "wait: true", "wait: false"]]
  a namespace comes after its objects:
    change: [[late/namespace.yaml, { apiVersion: v1, kind: Namespace, metadata: { name: mail } }],
      [web/login.yaml, *login], [web/login.yaml, *none, "namespace: mail"]]
    expect: [4, brings only afterwards]
    twin: [[cluster/late.yaml, "[{ name: web }]", "[]"]]
  a parent waits for a child that depends on it:
    before: [[cluster/web.yaml, "  dependsOn: [{ name: flux-system }]"]]
    change: [[cluster/sync.yaml, "prune: true", "prune: true\n  wait: true"]]
    expect: [4, leads back to it]
  a health check names nothing:
    change: [[cluster/web.yaml, "  healthChecks: [{ kind: Deployment, name: site, namespace: shop }]"]]
    expect: [4, sync.health-check]
    twin: [[cluster/web.yaml, site, web]]

kinds:
  an unknown field of Flux is not left to the program:
    change: [[cluster/web.yaml, "  serviceAccountName: tenant"]]
    expect: [4, spec.serviceAccountName]
  a variable must be a string:
    change: [[cluster/web.yaml, "  postBuild: { substitute: { size: 3 } }"]]
    expect: [4, a map of strings]
    twin: [[cluster/web.yaml, "3", "'3'"]]
  only an own controller is left to the program:
    change: [[blog/policy.yaml, { apiVersion: security.istio.io/v1, kind: AuthorizationPolicy, metadata: { name: none }, spec: {} }]]
    expect: [4, "custom-resource:AuthorizationPolicy"]
    twin: [[blog/policy.yaml, security.istio.io, team.example]]
  the image in a custom workload is left to the program:
    before: [[blog/blog.yaml, "apps/v1\nkind: Deployment", "temporal.io/v1alpha1\nkind: WorkerDeployment"]]
    change: [[blog/blog.yaml, "blog:1", "blog:2"], [blog/blog.yaml, "replicas: 2", "replicas: 0"]]
    expect: [4, "custom-resource:WorkerDeployment"]
    twin: [[blog/blog.yaml, "replicas: 0", "replicas: 2"]]
  a sealed value is bound to its name:
    before: [[blog/login.yaml, *sealed]]
    change: [[blog/login.yaml, login, other]]
    expect: [4, controller-rule.scope]
    twinBefore: [[blog/login.yaml, *none, "annotations: { sealedsecrets.bitnami.com/namespace-wide: 'true' }"]]
  a sealed value is bound to its namespace:
    before: [*inShop, [blog/login.yaml, *sealed]]
    change: [[web/login.yaml, *sealed]]
    expect: [4, in use for blog/login]
    twin: [[web/login.yaml, AgB1, AgB2]]
  a database with a Secret of the user creates none:
    before: [[blog/login.yaml, *login], [blog/db.yaml, *database]]
    change: [[blog/blog.yaml, "env: []", "envFrom: [{ secretRef: { name: db-app } }]"]]
    expect: [4, Secret blog/db-app]
    twinBefore: [[blog/db.yaml, 'secret: {name: "login"}', ""]]
  a store of another application is misspelt:
    before: [[late/store.yaml, *store]]
    change: [[blog/mail.yaml, *external], [blog/mail.yaml, vault, valut]]
    expect: [4, ClusterSecretStore valut]
    twin: [[blog/mail.yaml, valut, vault]]
  two ExternalSecrets want one Secret:
    before: [[blog/store.yaml, *store], [blog/mail.yaml, *external]]
    change: [[blog/post.yaml, *external], [blog/post.yaml, 'name: "mail"', "name: post"], [blog/post.yaml, "data: [", "target: { name: mail }, data: ["]]
    expect: [4, controller-rule.owner]
    twin: [[blog/post.yaml, "name: mail", "name: post"]]
  an ACME issuer gives no authority:
    before: [[blog/issuer.yaml, { apiVersion: cert-manager.io/v1, kind: Issuer, metadata: { name: main }, spec: { acme: {} } }],
      [blog/login.yaml, { apiVersion: cert-manager.io/v1, kind: Certificate, metadata: { name: login },
        spec: { secretName: login, dnsNames: [a.example], issuerRef: { name: main } } }]]
    change: [[blog/blog.yaml, "env: []", *usesLogin], [blog/blog.yaml, "key: word", "key: ca.crt"]]
    expect: [4, needs the key ca.crt]
    twinBefore: [[blog/issuer.yaml, acme, selfSigned]]
  two proxies of Contour have one name:
    before: [[blog/one.yaml, &proxy { apiVersion: projectcontour.io/v1, kind: HTTPProxy, metadata: { name: one },
      spec: { virtualhost: { fqdn: a.example }, routes: [{ services: [{ name: blog, port: 80 }] }] } }]]
    change: [[blog/two.yaml, *proxy], [blog/two.yaml, one, two]]
    expect: [4, has the fqdn of]
    twin: [[blog/two.yaml, a.example, b.example]]
  a paused ScaledObject leaves no pod:
    before: [[blog/scaler.yaml, *scaler]]
    change: [[blog/scaler.yaml, *none, "annotations: { autoscaling.keda.sh/paused-replicas: '0' }"]]
    expect: [4, paused at 0]
  a Rollout runs the pods of its Deployment:
    before: [[blog/rollout.yaml, *rollout]]
    change: [[blog/blog.yaml, "replicas: 2", "replicas: 0"], [blog/blog.yaml, "blog:1", "blog:2"], [blog/scaler.yaml, *scaler],
      [blog/scaler.yaml, '"Deployment"', "Rollout, apiVersion: argoproj.io/v1alpha1"]]
    expect: [0, "blog/blog-rollout: 3 pods replaced"]
  a route loses its grant:
    before: [[blog/route.yaml, *route], [web/grant.yaml, *grant]]
    change: [[web/grant.yaml, blog, blogs]]
    expect: [1, no ReferenceGrant in shop]
  a new route needs a grant:
    change: [[blog/route.yaml, *route]]
    expect: [4, no ReferenceGrant in shop]
    twinBefore: [[web/grant.yaml, *grant], [late/gateway.yaml, *gateway]]
  a route loses one of its hostnames:
    before: [[blog/route.yaml, *route], [blog/route.yaml, "rules:", "hostnames: [a.example, b.example], rules:"], [web/grant.yaml, *grant],
      [late/gateway.yaml, *gateway]]
    change: [[late/gateway.yaml, "port:", "hostname: a.example, port:"]]
    expect: [1, no Gateway serves b.example]
    # The space before the colon keeps the change away from this listener.
    twinBefore: [[late/gateway.yaml, "listeners: [", "listeners: [{ name: any, port : 80, protocol: HTTP, allowedRoutes: { namespaces: { from: All } } }, "]]
  a kind of Kubernetes itself is not left to the program:
    change: [[late/policy.yaml, { apiVersion: policy.networking.k8s.io/v1alpha1, kind: AdminNetworkPolicy, metadata: { name: closed }, spec: {} }]]
    expect: [4, "custom-resource:AdminNetworkPolicy"]
  a listener no longer admits a route:
    before: [[blog/route.yaml, *route], [web/grant.yaml, *grant], [late/gateway.yaml, *gateway]]
    change: [[late/gateway.yaml, All, Same]]
    expect: [1, does not accept]
