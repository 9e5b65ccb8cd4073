# What custom kinds stand for. docs/reference/custom-kinds.md has the format.
version: 1
rows:
  # Kinds that give a Secret. Its values stand for the real ones: they change if those do.
  - kinds: [SealedSecret.bitnami.com]
    reads: [spec.encryptedData, spec.template.data]
    ignores: [spec.template.metadata]
    mayBeRemoved: true
    gives:
      - apiVersion: v1
        kind: Secret
        stringData: ${object.spec.?encryptedData}
        data: ${object.spec.?template.?data.orValue({}).transformMap(key, text, 'dGV4dA==')}

  - kinds: [ExternalSecret.external-secrets.io]
    reads: [spec.data, spec.target.name, spec.target.template.data, spec.target.template.mergePolicy]
    ignores: [spec.refreshInterval, spec.refreshPolicy, spec.target.template.metadata, spec.target.template.engineVersion]
    mayBeRemoved: true
    creates:
      - if: "!(object.spec.?target.?creationPolicy.orValue('') in ['Merge', 'None'])"
        give: { kind: Secret, name: &target "${object.spec.?target.?name.orValue(object.metadata.name)}" }
    gives:
      # A template replaces the fetched keys, unless it is merged with them.
      - if: >-
          object.spec.?target.?creationPolicy.orValue('Owner') in ['Owner', 'Orphan']
          && !object.spec.?target.?template.?templateFrom.hasValue() && !object.spec.?target.?manifest.hasValue()
          && (object.spec.?target.?template.?data.hasValue()
          ? object.spec.target.template.?mergePolicy.orValue('Replace') == 'Replace'
          && object.spec.target.template.data.all(key, !key.contains('{{'))
          : !has(object.spec.dataFrom))
        give:
          apiVersion: v1
          kind: Secret
          metadata: { name: *target }
          stringData: >-
            ${object.spec.?target.?template.?data.hasValue()
            ? object.spec.target.template.data.transformMap(key, text, 'template %x'.format([string(text)]))
            : object.spec.data.transformMapEntry(at, it,
            {it.secretKey: 'from ' + it.remoteRef.key + ' ' + it.remoteRef.?property.orValue('')})}

  - kinds: [Certificate.cert-manager.io]
    reads: [spec.secretName]
    ignores: [spec.duration, spec.renewBefore, spec.renewBeforePercentage, spec.revisionHistoryLimit, spec.subject]
    mayBeRemoved: true
    creates: [{ kind: Secret, name: "${object.spec.secretName}" }]
    gives:
      - if: "!has(object.spec.keystores) && !has(object.spec.additionalOutputFormats)"
        give:
          apiVersion: v1
          kind: Secret
          metadata: { name: "${object.spec.secretName}" }
          stringData: { tls.crt: issued, tls.key: issued, ca.crt: issued }

  - kinds: [SopsSecret.isindir.github.com]
    reads: [spec.secretTemplates.name, spec.secretTemplates.stringData, spec.secretTemplates.data]
    ignores: [sops]
    mayBeRemoved: true
    gives:
      - each: object.spec.secretTemplates
        give:
          # The name may be encrypted, too. The row then does not fit.
          apiVersion: v1
          kind: Secret
          metadata: { name: "${[x.name].filter(name, !name.startsWith('ENC['))[0]}" }
          stringData: ${x.?stringData}
          data: ${x.?data.orValue({}).transformMap(key, text, 'dGV4dA==')}

  - kinds: [OnePasswordItem.onepassword.com, KafkaUser.kafka.strimzi.io]
    creates: [{ kind: Secret, name: "${object.metadata.name}" }]

  - kinds: [VaultStaticSecret.secrets.hashicorp.com]
    reads: [spec.destination.name]
    ignores: [spec.refreshAfter]
    creates:
      - if: object.spec.destination.?create.orValue(false)
        give: { kind: Secret, name: "${object.spec.destination.name}" }

  - kinds: [DopplerSecret.secrets.doppler.com]
    reads: [spec.managedSecret.name, spec.managedSecret.namespace]
    ignores: [spec.resyncSeconds]
    creates:
      - { kind: Secret, name: "${object.spec.managedSecret.name}", namespace: "${object.spec.managedSecret.?namespace}" }

  - kinds: [ObjectBucketClaim.objectbucket.io]
    creates: [{ kind: Secret, name: "${object.metadata.name}" }, { kind: ConfigMap, name: "${object.metadata.name}" }]

  # Kinds that give or scale pods.
  - kinds: [ScaledObject.keda.sh]
    reads: [spec.scaleTargetRef.name, spec.scaleTargetRef.kind, spec.scaleTargetRef.apiVersion, spec.minReplicaCount,
      spec.maxReplicaCount, spec.advanced.horizontalPodAutoscalerConfig]
    ignores: [spec.pollingInterval, spec.cooldownPeriod, spec.initialCooldownPeriod]
    gives:
      - apiVersion: autoscaling/v2
        kind: HorizontalPodAutoscaler
        metadata:
          name: ${object.spec.?advanced.?horizontalPodAutoscalerConfig.?name.orValue('keda-hpa-' + object.metadata.name)}
        spec:
          scaleTargetRef:
            apiVersion: ${object.spec.scaleTargetRef.?apiVersion.orValue('apps/v1')}
            kind: ${object.spec.scaleTargetRef.?kind.orValue('Deployment')}
            name: ${object.spec.scaleTargetRef.name}
          minReplicas: ${[int(object.spec.?minReplicaCount.orValue(1)), 1].max()}
          maxReplicas: ${object.spec.?maxReplicaCount.orValue(100)}
          behavior: ${object.spec.?advanced.?horizontalPodAutoscalerConfig.?behavior}
          metrics:
            - each: object.spec.triggers.filter(it, it.type in ['cpu', 'memory'])
              give:
                each: "[x.?metricType.or(x.metadata.?type).value()]"
                give:
                  each: >-
                    [y == 'Utilization' ? {'type': dyn(y), 'averageUtilization': dyn(int(x.metadata.value))}
                    : {'type': dyn(y), 'averageValue': dyn(x.metadata.value)}]
                  give:
                    type: "${has(x.metadata.containerName) ? 'ContainerResource' : 'Resource'}"
                    resource: { if: "!has(x.metadata.containerName)", give: { name: "${x.type}", target: "${z}" } }
                    containerResource:
                      if: has(x.metadata.containerName)
                      give: { name: "${x.type}", container: "${x.metadata.containerName}", target: "${z}" }
            - each: object.spec.triggers.filter(it, !(it.type in ['cpu', 'memory']))
              give:
                type: External
                external: { metric: { name: "${x.type}" }, target: { type: AverageValue, averageValue: "1" } }

  # The steps and analyses of a Rollout are not simulated.
  - kinds: [Rollout.argoproj.io]
    reads: [spec.replicas, spec.selector, spec.template, spec.minReadySeconds, spec.strategy.canary.maxSurge,
      spec.strategy.canary.maxUnavailable]
    ignores: [spec.revisionHistoryLimit]
    needs:
      - { kind: Service, name: "${object.spec.?strategy.?canary.?stableService}" }
      - { kind: Service, name: "${object.spec.?strategy.?canary.?canaryService}" }
      - { kind: Service, name: "${object.spec.?strategy.?blueGreen.?activeService}" }
      - { kind: Service, name: "${object.spec.?strategy.?blueGreen.?previewService}" }
    gives:
      - apiVersion: apps/v1
        kind: Deployment
        metadata: { labels: "${object.metadata.?labels}", annotations: "${object.metadata.?annotations}" }
        spec:
          replicas: ${object.spec.?replicas}
          selector: ${object.spec.selector}
          template: { metadata: "${object.spec.template.metadata}", spec: "${object.spec.template.spec}" }
          minReadySeconds: ${object.spec.?minReadySeconds}
          strategy:
            rollingUpdate:
              maxSurge: >-
                ${object.spec.?strategy.?blueGreen.hasValue() ? dyn('100%') : dyn(object.spec.?strategy.?canary.?maxSurge)}
              maxUnavailable: >-
                ${object.spec.?strategy.?blueGreen.hasValue() ? dyn(0) : dyn(object.spec.?strategy.?canary.?maxUnavailable)}

  # Reloader has no kind of its own.
  - kinds: [Deployment.apps, StatefulSet.apps, DaemonSet.apps]
    restartsWith: >-
      ${x.metadata.?annotations[?'reloader.stakater.com/ignore'].orValue('') != 'true'
      && [object.metadata.?annotations.orValue({}), object.spec.template.?metadata.?annotations.orValue({})].exists(it,
      it[?'reloader.stakater.com/auto'].orValue('') == 'true'
      || it[?x.kind.lowerAscii() + '.reloader.stakater.com/auto'].orValue('') == 'true'
      || it[?x.kind.lowerAscii() + '.reloader.stakater.com/reload'].orValue('').split(',').exists(name,
      x.metadata.name.matches('^' + name.trim() + '$'))
      || it[?'reloader.stakater.com/search'].orValue('') == 'true'
      && x.metadata.?annotations[?'reloader.stakater.com/match'].orValue('') == 'true')}

  # Routes. The simulator reads the hosts and paths of an HTTPRoute itself.
  - kinds: [HTTPRoute.gateway.networking.k8s.io]
    reads: [spec.hostnames, spec.rules.matches.path, spec.rules.backendRefs.name, spec.rules.backendRefs.port]
    ignores: [spec.rules.name]
    needs: &backends
      - each: object.spec.?rules.orValue([])
        give:
          each: x.?backendRefs.orValue([]).filter(it, it.?kind.orValue('Service') == 'Service')
          give: &service { kind: Service, name: "${y.name}", namespace: "${y.?namespace}", entry: "${y.?port}" }

  - kinds: [GRPCRoute.gateway.networking.k8s.io, TCPRoute.gateway.networking.k8s.io, TLSRoute.gateway.networking.k8s.io,
      UDPRoute.gateway.networking.k8s.io]
    reads: [spec.rules.backendRefs.port]
    needs: *backends

  - kinds: [Gateway.gateway.networking.k8s.io]
    needs:
      # cert-manager creates the Secrets of a Gateway that names an issuer.
      - if: object.metadata.?annotations.orValue({}).all(key, !key.startsWith('cert-manager.io/'))
        give:
          each: object.spec.listeners
          give:
            each: x.?tls.?certificateRefs.orValue([]).filter(it, it.?kind.orValue('Secret') == 'Secret')
            give: { kind: Secret, name: "${y.name}", namespace: "${y.?namespace}" }

  - kinds: [IngressRoute.traefik.io, IngressRouteTCP.traefik.io, IngressRoute.traefik.containo.us,
      HTTPProxy.projectcontour.io]
    reads: [spec.routes.services.port]
    needs:
      - each: object.spec.?routes.orValue([])
        give:
          each: x.?services.orValue([]).filter(it, it.?kind.orValue('Service') == 'Service')
          give: *service

  - kinds: [Middleware.traefik.io, Middleware.traefik.containo.us]
    needs: [{ kind: Secret, name: "${object.spec.?basicAuth.?secret}" }]

  - kinds: [VirtualService.networking.istio.io]
    needs:
      - each: object.spec.?http.orValue([]) + object.spec.?tcp.orValue([]) + object.spec.?tls.orValue([])
        give:
          each: >-
            x.?route.orValue([]).map(it, it.destination)
            .filter(it, !it.host.contains('.') || it.host.endsWith('.svc.cluster.local'))
          give:
            kind: Service
            name: ${y.host.split('.')[0]}
            namespace: ${y.host.split('.')[?1]}
            entry: ${y.?port.?number}

  # Kinds that touch no running pod.
  - kinds:
      - ServiceMonitor.monitoring.coreos.com
      - PodMonitor.monitoring.coreos.com
      - Probe.monitoring.coreos.com
      - ScrapeConfig.monitoring.coreos.com
      - PrometheusRule.monitoring.coreos.com
      - AlertmanagerConfig.monitoring.coreos.com
      - VMServiceScrape.operator.victoriametrics.com
      - VMPodScrape.operator.victoriametrics.com
      - VMRule.operator.victoriametrics.com
      - PodMonitoring.monitoring.googleapis.com
      - GrafanaDashboard.grafana.integreatly.org
      - GrafanaDatasource.grafana.integreatly.org
      - GrafanaFolder.grafana.integreatly.org
      - ServiceLevelObjective.pyrra.dev
      - WorkflowTemplate.argoproj.io
      - ClusterWorkflowTemplate.argoproj.io
      - Alert.notification.toolkit.fluxcd.io
      - Provider.notification.toolkit.fluxcd.io
      - Receiver.notification.toolkit.fluxcd.io
      - ImageRepository.image.toolkit.fluxcd.io
      - ImagePolicy.image.toolkit.fluxcd.io
      - ImageUpdateAutomation.image.toolkit.fluxcd.io
    ignores: [spec]
    mayBeRemoved: true

  # Pointers, which `--since` follows.
  - kinds: [Kustomization.kustomize.toolkit.fluxcd.io]
    follows: [spec.path, spec.sourceRef, spec.targetNamespace, spec.patches, spec.images, spec.components, spec.namePrefix,
      spec.nameSuffix, spec.postBuild, spec.prune, spec.dependsOn]
    ignores: [spec.interval, spec.retryInterval, spec.timeout, spec.wait]

  - kinds: [HelmRelease.helm.toolkit.fluxcd.io]
    follows: [spec.chart, spec.chartRef, spec.values, spec.valuesFrom, spec.releaseName, spec.targetNamespace,
      spec.postRenderers, spec.dependsOn]
    ignores: [spec.interval, spec.timeout, spec.maxHistory, spec.install.remediation, spec.upgrade.remediation]

  - kinds: [GitRepository.source.toolkit.fluxcd.io, OCIRepository.source.toolkit.fluxcd.io]
    follows: [spec.url, spec.ref]
    ignores: [spec.interval, spec.timeout]

  - kinds: [HelmRepository.source.toolkit.fluxcd.io]
    follows: [spec.url]
    ignores: [spec.interval, spec.timeout]

  - kinds: [Application.argoproj.io]
    follows: [spec.source, spec.sources, spec.destination.namespace, spec.syncPolicy.automated]
    ignores: [spec.info, spec.revisionHistoryLimit, spec.syncPolicy.retry]

  - kinds: [ApplicationSet.argoproj.io]
    follows: [spec.generators, spec.goTemplate, spec.goTemplateOptions, spec.templatePatch, spec.template.metadata,
      spec.template.spec.source, spec.template.spec.sources, spec.template.spec.destination.namespace,
      spec.template.spec.syncPolicy.automated]
