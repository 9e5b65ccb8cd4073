# The pods, volumes and budgets of operators. docs/reference/custom-kinds.md has the format.
# The names of images only stand for the real ones: they change if those do.
version: 1
rows:
  # CloudNativePG: pkg/specs/pods.go and poddisruptionbudget.go, docs/src/kubernetes_upgrade.md.
  - kinds: [Cluster.postgresql.cnpg.io]
    source: [cloudnative-pg/cloudnative-pg/docs/src/labels_annotations.md,
      cloudnative-pg/cloudnative-pg/docs/src/replication.md, cloudnative-pg/cloudnative-pg/api/v1/cluster_funcs.go,
      cloudnative-pg/cloudnative-pg/internal/webhook/v1/cluster_webhook.go]
    passes: [spec.backup.retentionPolicy, spec.bootstrap.initdb.postInitApplicationSQL, spec.bootstrap.initdb.postInitSQL,
      spec.imageName, spec.logLevel, spec.managed.roles, spec.postgresql.parameters, spec.postgresql.pg_hba,
      spec.postgresql.pg_ident, spec.postgresql.shared_preload_libraries]
    unknown: [spec.monitoring.tls]
    doubts:
      - if: >-
          object.metadata.?annotations[?'cnpg.io/hibernation'].orValue('') == 'on'
        give: it hibernates, and has no pod
      - if: >-
          !(object.metadata.?annotations[?'cnpg.io/fencedInstances'].orValue('') in ['', '[]'])
        give: it stops PostgreSQL on the fenced instances
      - if: >-
          object.spec.?instances.orValue(1) <= object.spec.?maxSyncReplicas.orValue(0)
          || object.spec.?instances.orValue(1) + object.spec.?postgresql.?synchronous.?standbyNamesPre.orValue([]).size()
          + object.spec.?postgresql.?synchronous.?standbyNamesPost.orValue([]).size() <=
          object.spec.?postgresql.?synchronous.?number.orValue(0)
        give: it has too few instances for its synchronous replicas
      - if: >-
          object.spec.?instances.orValue(1) == 1 && object.spec.?primaryUpdateStrategy.orValue('') == 'supervised'
        give: a supervised update needs two instances
      - if: >-
          ['storage', 'walStorage'].exists(it, object.spec[?it].?size != x.spec[?it].?size
          && quantity(object.spec[?it].?size.orValue('0')).isLessThan(quantity(x.spec[?it].?size.orValue('0'))))
        give: its volumes can't shrink
      - if: >-
          object.spec.?imageName.orValue('').find(':[0-9]+[^/]*$').find('[0-9]+') !=
          x.spec.?imageName.orValue('').find(':[0-9]+[^/]*$').find('[0-9]+')
        give: it gets another major version, which stops all instances or is refused
      - if: >-
          object.spec.?resources.?requests.?memory.hasValue()
          && string(object.spec.?postgresql.?parameters.?shared_buffers.orValue('')).matches('^[0-9]+[MG]B$')
          && quantity(string(object.spec.resources.requests.memory))
          .isLessThan(quantity(object.spec.postgresql.parameters.shared_buffers.replace('B', 'i')))
        give: its memory request is below shared_buffers
    reads: [spec.instances, spec.enablePDB, spec.resources, spec.affinity, spec.topologySpreadConstraints,
      spec.priorityClassName]
    ignores: [spec.description, spec.monitoring]
    assumes: the operator of {} runs, and promotes a replica in time; clients then reconnect
    # Synchronous replication stops writes while standbys are missing.
    lacksPods: >-
      ${object.spec.?postgresql.?synchronous.?dataDurability.orValue('required') == 'required'
      && [int(object.spec.?postgresql.?synchronous.?number.orValue(0)), int(object.spec.?minSyncReplicas.orValue(0))].max()
      >= [int(object.spec.?instances.orValue(1)) - 1, 1].max()}
    creates:
      - each: "['rw', 'ro', 'r'].filter(it, !(it in object.spec.?managed.?services.?disabledDefaultServices.orValue([])))"
        give: { kind: Service, name: "${object.metadata.name + '-' + x}" }
      - each: object.spec.?managed.?services.?additional.orValue([])
        give: { kind: Service, name: "${x.serviceTemplate.metadata.name}" }
      # The operator creates each Secret unless the spec names one of the user.
      - each: >-
          (object.spec.?bootstrap.orValue({}).exists(way, it, it.?secret.?name.hasValue())
          || object.spec.?replica.?enabled.orValue(false) ? [] : ['app'])
          + (['serverCASecret', 'clientCASecret'].all(it, it in object.spec.?certificates.orValue({})) ? [] : ['ca'])
          + ['server', 'replication'].filter(it, !(it + 'TLSSecret' in object.spec.?certificates.orValue({})))
          + (object.spec.?enableSuperuserAccess.orValue(false) && !has(object.spec.superuserSecret) ? ['superuser'] : [])
        give: { kind: Secret, name: "${object.metadata.name + '-' + x}" }
    needs:
      - { kind: Secret, name: "${object.spec.?superuserSecret.?name}" }
      - each: "['initdb', 'recovery', 'pg_basebackup']"
        give: { kind: Secret, name: "${object.spec.?bootstrap[?x].?secret.?name}" }
      - each: "['serverCASecret', 'clientCASecret', 'serverTLSSecret', 'replicationTLSSecret']"
        give: { kind: Secret, name: "${object.spec.?certificates[?x]}" }
      - { each: "object.spec.?managed.?roles.orValue([])", give: { kind: Secret, name: "${x.?passwordSecret.?name}" } }
    gives:
      - apiVersion: apps/v1
        kind: StatefulSet
        metadata: { annotations: { clustersim.io/needs-majority: "false" } }
        spec:
          replicas: ${object.spec.?instances.orValue(1)}
          ordinals: { start: 1 }
          podManagementPolicy: Parallel
          selector: &instances
            matchLabels: &instance { cnpg.io/cluster: "${object.metadata.name}", cnpg.io/podRole: instance }
          template:
            metadata: { labels: *instance }
            spec:
              nodeSelector: ${object.spec.?affinity.?nodeSelector}
              tolerations: ${object.spec.?affinity.?tolerations}
              topologySpreadConstraints: ${object.spec.?topologySpreadConstraints}
              priorityClassName: ${object.spec.?priorityClassName}
              affinity:
                nodeAffinity: ${object.spec.?affinity.?nodeAffinity}
                podAffinity: ${object.spec.?affinity.?additionalPodAffinity}
                podAntiAffinity:
                  requiredDuringSchedulingIgnoredDuringExecution:
                    - if: >-
                        object.spec.?affinity.?enablePodAntiAffinity.orValue(true)
                        && object.spec.?affinity.?podAntiAffinityType.orValue('') == 'required'
                      give: &apart
                        labelSelector: *instances
                        topologyKey: >-
                          ${object.spec.?affinity.?topologyKey.orValue('') == ''
                          ? 'kubernetes.io/hostname' : object.spec.affinity.topologyKey}
                    - each: object.spec.?affinity.?additionalPodAntiAffinity.?requiredDuringSchedulingIgnoredDuringExecution.orValue([])
                      give: ${x}
                  preferredDuringSchedulingIgnoredDuringExecution:
                    - if: object.spec.?affinity.?enablePodAntiAffinity.orValue(true)
                      give: { weight: 100, podAffinityTerm: *apart }
                    - each: object.spec.?affinity.?additionalPodAntiAffinity.?preferredDuringSchedulingIgnoredDuringExecution.orValue([])
                      give: ${x}
              containers:
                - name: postgres
                  image: ${object.spec.?imageName.orValue('cloudnative-pg/instance')}
                  resources: ${object.spec.?resources}
                  readinessProbe: { httpGet: { path: /readyz, port: 8000 }, timeoutSeconds: 5 }
          volumeClaimTemplates:
            - each: "['storage', 'walStorage'].filter(it, it in object.spec)"
              give:
                metadata: { name: "${x == 'storage' ? 'pgdata' : 'pg-wal'}" }
                spec:
                  accessModes: [ReadWriteOnce]
                  storageClassName: ${object.spec[x].?storageClass.or(object.spec[x].?pvcTemplate.?storageClassName)}
                  resources:
                    requests:
                      storage: ${object.spec[x].?size.or(object.spec[x].?pvcTemplate.?resources.?requests.?storage).orValue('1Gi')}
      # The primary is never evicted, but moves to another instance first. So the budgets for the primary and for the
      # replicas together let one of several instances go, and never the only one. A maintenance window lifts them.
      - each: >-
          [object.spec.?nodeMaintenanceWindow.?inProgress.orValue(false)
          && object.spec.?nodeMaintenanceWindow.?reusePVC.orValue(true)]
        give:
          if: object.spec.?enablePDB.orValue(true)
          give:
            apiVersion: policy/v1
            kind: PodDisruptionBudget
            metadata: { name: "${object.metadata.name + '-primary'}" }
            spec:
              selector: *instances
              minAvailable: >-
                ${x ? [int(object.spec.?instances.orValue(1)) - 1, 1].min()
                : [int(object.spec.?instances.orValue(1)) - 1, 1].max()}

  - kinds: [Backup.postgresql.cnpg.io, Database.postgresql.cnpg.io, ScheduledBackup.postgresql.cnpg.io]
    source: [cloudnative-pg/cloudnative-pg/docs/src/backup.md,
      cloudnative-pg/cloudnative-pg/docs/src/declarative_database_management.md]
    ignores: [spec.immediate, spec.schedule]
    passes: [spec.extensions, spec.schemas]
    refers: &cluster [{ kind: Cluster, name: "${object.spec.?cluster.?name}" }]
    doubts:
      - if: >-
          object.spec.?ensure.orValue('') == 'absent'
        give: it drops the database
      - if: >-
          object.spec.?schedule.orValue('').trim().split(' ').size() == 5
        give: its schedule has five fields, but the first one is for seconds

  # CloudNativePG: pkg/specs/pgbouncer/deployments.go.
  - kinds: [Pooler.postgresql.cnpg.io]
    source: [cloudnative-pg/cloudnative-pg/docs/src/connection_pooling.md]
    passes: [spec.pgbouncer.parameters, spec.pgbouncer.pg_hba, spec.pgbouncer.poolMode]
    refers: *cluster
    doubts:
      - if: >-
          object.spec.?pgbouncer.?paused.orValue(false)
        give: it is paused, so all clients wait
      - if: >-
          object.spec.?cluster.?name.orValue('') == object.metadata.name
        give: it has the name of its Cluster
    reads: [spec.instances, spec.deploymentStrategy]
    ignores: [spec.monitoring]
    onlyRestoresPods: true
    assumes: &passive the operator of {} does not react to evictions
    creates: [{ kind: Service, name: "${object.metadata.name}" }]
    gives:
      - each: "[object.spec.?template.?spec.orValue({})]"
        give:
          apiVersion: apps/v1
          kind: Deployment
          spec:
            replicas: ${object.spec.?instances.orValue(1)}
            strategy: ${object.spec.?deploymentStrategy}
            selector: { matchLabels: { cnpg.io/poolerName: "${object.metadata.name}" } }
            template:
              metadata:
                labels:
                  ...: ${object.spec.?template.?metadata.?labels}
                  cnpg.io/poolerName: ${object.metadata.name}
                  cnpg.io/cluster: ${object.spec.?cluster.?name}
                  cnpg.io/podRole: pooler
              spec:
                ...: &placement
                  nodeSelector: ${x.?nodeSelector}
                  tolerations: ${x.?tolerations}
                  affinity: ${x.?affinity}
                  priorityClassName: ${x.?priorityClassName}
                  topologySpreadConstraints: >-
                    ${x.?topologySpreadConstraints.orValue([]).map(it,
                    it.transformMap(key, value, key != 'additionalLabelSelectors', value))}
                containers:
                  - name: pgbouncer
                    image: cloudnative-pg/pgbouncer
                    resources: ${x.?containers.orValue([]).filter(it, it.name == 'pgbouncer')[?0].?resources}
                    readinessProbe: { tcpSocket: { port: 5432 }, timeoutSeconds: 5 }

  # Strimzi: KafkaCluster.java, KafkaPool.java, EntityOperator.java and PodDisruptionBudgetUtils.java. A StatefulSet
  # stands for each StrimziPodSet. In `podSet` and `budget`, `x` names a part and `y` is its spec.
  - kinds: [Kafka.kafka.strimzi.io]
    source: [strimzi/strimzi-kafka-operator/documentation/modules/configuring/ref-list-of-kafka-cluster-resources.adoc]
    ignores: [spec.maintenanceTimeWindows]
    onlyRestoresPods: true
    assumes: &strimzi the operator of {} runs, and each topic has enough replicas on other brokers
    # Node pools inherit these, and their row can't see them.
    lacksPods: >-
      ${(!object.spec.?kafka.?replicas.hasValue()
      || object.metadata.?annotations[?'strimzi.io/node-pools'].orValue('') == 'enabled')
      && ['affinity', 'tolerations', 'topologySpreadConstraints'].exists(it, it in object.spec.?kafka.?template.?pod.orValue({}))}
    creates:
      - { each: "['bootstrap', 'brokers']", give: { kind: Service, name: "${object.metadata.name + '-kafka-' + x}" } }
      - { each: "['cluster', 'clients']", give: { kind: Secret, name: "${object.metadata.name + '-' + x + '-ca-cert'}" } }
      - { each: "['cluster', 'clients']", give: { kind: Secret, name: "${object.metadata.name + '-' + x + '-ca'}" } }
      - each: object.spec.?kafka.?listeners.orValue([]).filter(it, it.?type.orValue('internal') != 'internal')
        give: { kind: Service, name: "${object.metadata.name + '-kafka-' + x.name + '-bootstrap'}" }
    gives:
      - each: >-
          ['kafka', 'zookeeper'].filter(it, object.spec[?it].?replicas.hasValue()
          && (it != 'kafka' || object.metadata.?annotations[?'strimzi.io/node-pools'].orValue('') != 'enabled'))
          .map(it, {'kind': 'Kafka', 'cluster': string(object.metadata.name), 'part': it, 'set': it, 'majority': string(it == 'zookeeper')})
        give:
          each: "[object.spec[x.part]]"
          give: &podSet
            apiVersion: apps/v1
            kind: StatefulSet
            metadata:
              name: ${x.cluster + '-' + x.set}
              annotations: { clustersim.io/needs-majority: "${x.majority}" }
            spec:
              replicas: ${y.?replicas.orValue(3)}
              podManagementPolicy: Parallel
              selector: &ofSet { matchLabels: { strimzi.io/controller-name: "${x.cluster + '-' + x.set}" } }
              template: &strimziPod
                metadata:
                  labels:
                    ...: ${y.?template.?pod.?metadata.?labels}
                    app.kubernetes.io/instance: ${x.cluster}
                    app.kubernetes.io/name: ${x.?component.orValue(x.part)}
                    strimzi.io/cluster: ${x.cluster}
                    strimzi.io/component-type: ${x.?component.orValue(x.part)}
                    strimzi.io/controller-name: ${x.cluster + '-' + x.set}
                    strimzi.io/kind: ${x.kind}
                    strimzi.io/name: ${x.cluster + '-' + x.part}
                    strimzi.io/pool-name: { if: "x.part == 'kafka'", give: "${x.set}" }
                    strimzi.io/broker-role: { if: "x.part == 'kafka'", give: "${string('broker' in y.?roles.orValue(['broker']))}" }
                    strimzi.io/controller-role: { if: "x.part == 'kafka'", give: "${x.majority}" }
                spec:
                  affinity: ${y.?template.?pod.?affinity}
                  tolerations: ${y.?template.?pod.?tolerations}
                  topologySpreadConstraints: ${y.?template.?pod.?topologySpreadConstraints}
                  priorityClassName: ${y.?template.?pod.?priorityClassName}
                  containers:
                    - name: ${x.part}
                      image: ${y.?image.orValue('strimzi/' + x.part + ':' + string(y.?version.orValue('default')))}
                      resources: ${y.?resources}
                      readinessProbe:
                        httpGet: { path: /ready, port: 8080 }
                        initialDelaySeconds: ${y.?readinessProbe.?initialDelaySeconds.orValue(int(x.?delay.orValue('15')))}
                        timeoutSeconds: 5
              volumeClaimTemplates:
                - each: "y.?storage.?volumes.orValue([y.?storage.orValue({})]).filter(it, it.?type.orValue('') == 'persistent-claim')"
                  give:
                    metadata: { name: "${has(z.id) ? 'data-' + string(int(z.id)) : 'data'}" }
                    spec:
                      accessModes: [ReadWriteOnce]
                      storageClassName: ${z.?class}
                      resources: { requests: { storage: "${z.?size.orValue('1Gi')}" } }
      # One budget covers all node pools.
      - each: "['kafka', 'zookeeper'].filter(it, it in object.spec).map(it, {'cluster': string(object.metadata.name), 'part': it})"
        give:
          each: "[object.spec[x.part]]"
          give: &budget
            apiVersion: policy/v1
            kind: PodDisruptionBudget
            metadata: { name: "${x.cluster + '-' + x.part}" }
            spec:
              selector: { matchLabels: { strimzi.io/name: "${x.cluster + '-' + x.part}" } }
              maxUnavailable: ${y.?template.?podDisruptionBudget.?maxUnavailable.orValue(1)}
      - each: >-
          [['entityOperator', 'entity-operator'], ['kafkaExporter', 'kafka-exporter'], ['cruiseControl', 'cruise-control']]
          .filter(it, it[0] in object.spec)
          .map(it, {'kind': 'Kafka', 'cluster': string(object.metadata.name), 'field': it[0], 'part': it[1], 'set': it[1]})
        give:
          each: "[object.spec[x.field]]"
          give: &strimziDeployment
            apiVersion: apps/v1
            kind: Deployment
            metadata: { name: "${x.cluster + '-' + x.set}" }
            spec:
              replicas: ${y.?replicas.orValue(1)}
              strategy: { type: "${x.part == 'entity-operator' ? 'Recreate' : 'RollingUpdate'}" }
              selector: *ofSet
              template: *strimziPod

  - kinds: [KafkaNodePool.kafka.strimzi.io]
    source: [strimzi/strimzi-kafka-operator/documentation/modules/configuring/con-config-node-pools.adoc]
    refers: [{ kind: Kafka, name: "${object.metadata.?labels[?'strimzi.io/cluster']}" }]
    assumes: *strimzi
    gives:
      - each: >-
          [{'kind': 'Kafka', 'cluster': string(object.metadata.labels['strimzi.io/cluster']), 'part': 'kafka',
          'set': string(object.metadata.name), 'majority': string('controller' in object.spec.?roles.orValue([]))}]
        give: { each: "[object.spec]", give: *podSet }

  - kinds: [StrimziPodSet.core.strimzi.io]
    source: [strimzi/strimzi-kafka-operator/documentation/modules/configuring/ref-list-of-kafka-cluster-resources.adoc]
    onlyRestoresPods: true
    assumes: *strimzi
    lacksPods: true

  # Strimzi: KafkaConnectCluster.java and KafkaMirrorMaker2Cluster.java.
  - kinds: [KafkaConnect.kafka.strimzi.io, KafkaMirrorMaker2.kafka.strimzi.io]
    source:
      [strimzi/strimzi-kafka-operator/documentation/modules/configuring/ref-config-list-of-kafka-connect-resources.adoc,
      strimzi/strimzi-kafka-operator/documentation/modules/configuring/ref-list-of-mirrormaker2-resources.adoc]
    passes: [spec.config]
    reads: [spec.replicas]
    assumes: *passive
    creates:
      - kind: Service
        name: "${object.metadata.name + (object.kind == 'KafkaConnect' ? '-connect-api' : '-mirrormaker2-api')}"
    gives:
      - each: &workers >-
          [object.kind == 'KafkaConnect' ? ['connect', 'kafka-connect'] : ['mirrormaker2', 'kafka-mirror-maker-2']]
          .map(it, {'kind': string(object.kind), 'cluster': string(object.metadata.name), 'part': it[0], 'set': it[0],
          'component': it[1], 'majority': 'false', 'delay': '60'})
        give: { each: "[object.spec]", give: *podSet }
      - { each: *workers, give: { each: "[object.spec]", give: *budget } }

  # Strimzi: KafkaBridgeCluster.java.
  - kinds: [KafkaBridge.kafka.strimzi.io]
    source: [strimzi/strimzi-kafka-operator/documentation/modules/configuring/ref-list-of-http-bridge-resources.adoc]
    passes: [spec.consumer, spec.producer]
    reads: [spec.replicas]
    onlyRestoresPods: true
    assumes: *passive
    creates: [{ kind: Service, name: "${object.metadata.name + '-bridge-service'}" }]
    gives:
      - each: &bridge >-
          [{'kind': 'KafkaBridge', 'cluster': string(object.metadata.name), 'part': 'bridge', 'set': 'bridge',
          'component': 'kafka-bridge'}]
        give: { each: "[object.spec]", give: *strimziDeployment }
      - { each: *bridge, give: { each: "[object.spec]", give: *budget } }

  # The replicas of a topic are no pods.
  - kinds: [KafkaTopic.kafka.strimzi.io]
    source: [strimzi/strimzi-kafka-operator/documentation/modules/operators/con-deleting-managed-topics.adoc]
    passes: [spec.config, spec.partitions]
    doubts:
      - if: >-
          object.?spec.?partitions.orValue(1) < x.?spec.?partitions.orValue(1)
        give: a topic can't lose partitions

  # The Prometheus operator: statefulset.go in pkg/prometheus/server, pkg/alertmanager and pkg/thanos. It makes no
  # budgets. `x` is the spec, `y` has the names for the kind, and `z` is the number of a shard.
  - kinds: [Prometheus.monitoring.coreos.com, PrometheusAgent.monitoring.coreos.com, Alertmanager.monitoring.coreos.com,
      ThanosRuler.monitoring.coreos.com]
    source: [prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1/prometheus_types.go,
      prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1/alertmanager_types.go]
    passes: [spec.alerting, spec.enableFeatures, spec.evaluationInterval, spec.externalLabels, spec.externalUrl, spec.image,
      spec.logLevel, spec.remoteWrite, spec.retention, spec.retentionSize, spec.scrapeInterval, spec.version]
    doubts:
      - if: >-
          object.?spec.?paused.orValue(false) && object.?spec != x.?spec
        give: it is paused, so the change does not arrive
    creates:
      - if: "!object.?spec.?serviceName.hasValue()"
        give:
          kind: Service
          name: ${object.kind.replace('Agent', '-agent').replace('Ruler', '-ruler').lowerAscii() + '-operated'}
    needs:
      - { kind: Service, name: "${object.?spec.?serviceName}" }
      - { each: "object.?spec.?secrets.orValue([])", give: { kind: Secret, name: "${x}" } }
      - { each: "object.?spec.?configMaps.orValue([])", give: { kind: ConfigMap, name: "${x}" } }
    reads: [spec.replicas, spec.resources, spec.nodeSelector, spec.tolerations, spec.affinity, spec.priorityClassName]
    onlyRestoresPods: true
    assumes: *passive
    lacksPods: ${object.?spec.?mode.orValue('') == 'DaemonSet' || int(object.?spec.?shards.orValue(1)) > 8}
    gives:
      - each: "[object.?spec.orValue({})].filter(it, it.?mode.orValue('') != 'DaemonSet')"
        give:
          each: >-
            [{'Prometheus': {'prefix': 'prometheus', 'app': 'prometheus', 'port': '9090'},
            'PrometheusAgent': {'prefix': 'prom-agent', 'app': 'prometheus-agent', 'port': '9090'},
            'Alertmanager': {'prefix': 'alertmanager', 'app': 'alertmanager', 'port': '9093', 'memory': '200Mi'},
            'ThanosRuler': {'prefix': 'thanos-ruler', 'app': 'thanos-ruler', 'port': '10902', 'memory': '200Mi'}}[object.kind]]
          give:
            each: "[0, 1, 2, 3, 4, 5, 6, 7].filter(it, it == 0 || it < int(x.?shards.orValue(1)))"
            give:
              apiVersion: apps/v1
              kind: StatefulSet
              metadata:
                name: "${y.prefix + '-' + object.metadata.name + (z == 0 ? '' : '-shard-' + string(z))}"
                annotations: { clustersim.io/needs-majority: "false" }
              spec:
                replicas: ${x.?replicas.orValue(1)}
                podManagementPolicy: Parallel
                minReadySeconds: ${x.?minReadySeconds}
                selector:
                  matchLabels:
                    app.kubernetes.io/name: ${y.app}
                    app.kubernetes.io/instance: ${object.metadata.name}
                    operator.prometheus.io/shard: ${string(z)}
                template:
                  metadata:
                    labels:
                      ...: ${x.?podMetadata.?labels}
                      app.kubernetes.io/name: ${y.app}
                      app.kubernetes.io/instance: ${object.metadata.name}
                      app.kubernetes.io/managed-by: prometheus-operator
                      operator.prometheus.io/shard: ${string(z)}
                      operator.prometheus.io/name: { if: "y.port == '9090'", give: "${object.metadata.name}" }
                      prometheus: { if: "y.app == 'prometheus'", give: "${object.metadata.name}" }
                      alertmanager: { if: "y.app == 'alertmanager'", give: "${object.metadata.name}" }
                      thanos-ruler: { if: "y.app == 'thanos-ruler'", give: "${object.metadata.name}" }
                  spec:
                    ...: *placement
                    containers:
                      - name: ${y.app}
                        image: ${x.?image.orValue(y.app + ':' + string(x.?version.orValue('default')))}
                        resources:
                          limits: ${x.?resources.?limits}
                          requests:
                            ...: ${x.?resources.?requests}
                            memory: ${x.?resources.?requests.?memory.or(y.?memory).or(x.?resources.?limits.?memory)}
                        ports:
                          - { name: "${x.?portName.orValue('web')}", containerPort: "${int(y.port)}" }
                          - { if: "has(x.thanos) || y.app == 'thanos-ruler'", give: { name: grpc, containerPort: 10901 } }
                          - { if: "has(x.thanos)", give: { name: http, containerPort: 10902 } }
                        readinessProbe:
                          if: y.app != 'thanos-ruler'
                          give: { httpGet: { path: /-/ready, port: "${int(y.port)}" }, periodSeconds: 5, timeoutSeconds: 3 }
                      - name: config-reloader
                        image: prometheus-config-reloader
                        resources: { limits: { cpu: 10m, memory: 50Mi } }
                        ports: [{ name: reloader-web, containerPort: 8080 }]
                volumeClaimTemplates:
                  - if: x.?storage.?volumeClaimTemplate.?spec.hasValue() && !x.?storage.?emptyDir.hasValue()
                    give:
                      metadata: { name: db }
                      spec:
                        ...: ${x.storage.volumeClaimTemplate.spec}
                        accessModes: ${x.storage.volumeClaimTemplate.spec.?accessModes.orValue(['ReadWriteOnce'])}

  # These run pods even if their spec shows none.
  - kinds: [RabbitmqCluster.rabbitmq.com, ArgoCD.argoproj.io, Grafana.grafana.integreatly.org, Jaeger.jaegertracing.io,
      OpenTelemetryCollector.opentelemetry.io, VMSingle.operator.victoriametrics.com, VMAgent.operator.victoriametrics.com]
    source: [rabbitmq/cluster-operator/internal/resource/default_user_secret.go,
      argoproj-labs/argocd-operator/docs/usage/basics.md, grafana/grafana-operator/controllers/model/grafana_resources.go,
      jaegertracing/jaeger-operator/pkg/service/collector.go, open-telemetry/opentelemetry-operator/internal/naming/main.go,
      VictoriaMetrics/operator/docs/resources/vmsingle.md]
    creates:
      - each: >-
          {'RabbitmqCluster': ['', '-nodes'], 'ArgoCD': ['-server'], 'Grafana': ['-service'], 'Jaeger': ['-collector'],
          'OpenTelemetryCollector': ['-collector']}[?object.kind].orValue([])
          .filter(it, !object.?spec.?external.hasValue() && object.?spec.?mode.orValue('') != 'sidecar')
        give: { kind: Service, name: "${object.metadata.name + x}" }
      - if: object.kind == 'RabbitmqCluster' && !object.?spec.?secretBackend.hasValue()
        give: { kind: Secret, name: "${object.metadata.name + '-default-user'}" }
    lacksPods: true
