# What custom kinds stand for. docs/reference/custom-kinds.md has the format.
version: 1
rows:
  # Kinds that give or scale pods.
  - kinds: [ScaledObject.keda.sh]
    source: [kedacore/keda-docs/content/docs/2.18/reference/scaledobject-spec.md,
      kedacore/keda-docs/content/docs/2.18/concepts/scaling-deployments.md,
      kedacore/keda-docs/content/docs/2.18/concepts/admission-webhooks.md]
    passes: [spec.triggers.metadata]
    refers:
      - each: object.spec.triggers.filter(it, has(it.authenticationRef)).map(it, it.authenticationRef)
        give: { kind: "${x.?kind.orValue('TriggerAuthentication')}", name: "${x.name}" }
    doubts:
      - if: >-
          object.metadata.?annotations[?'autoscaling.keda.sh/paused-replicas'].orValue('') == '0'
        give: it is paused at 0 replicas, so its target has no pod
      - if: >-
          !(object.metadata.?annotations[?'autoscaling.keda.sh/paused-replicas'].orValue('') in ['', '0'])
          || !(object.metadata.?annotations[?'autoscaling.keda.sh/paused'].orValue('').lowerAscii() in ['', 'false'])
        give: it is paused, and no longer scales
      - if: >-
          object.spec.?minReplicaCount.orValue(0) == 0 || object.spec.?idleReplicaCount.orValue(1) == 0
        give: its minimum is 0, so an idle target has no pod; with only cpu and memory as triggers, it is refused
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
    source: [argoproj/argo-rollouts/docs/features/specification.md, argoproj/argo-rollouts/docs/migrating.md]
    lacksPods: ${!has(object.spec.template)}
    refers:
      - each: >-
          object.spec.?strategy.?canary.?steps.orValue([]).map(it, it.?analysis.orValue({}))
          + [object.spec.?strategy.?canary.?analysis.orValue({})]
          + ['prePromotionAnalysis', 'postPromotionAnalysis'].map(it, object.spec.?strategy.?blueGreen[?it].orValue({}))
        give:
          each: x.?templates.orValue([])
          give:
            kind: "${y.?clusterScope.orValue(false) ? 'ClusterAnalysisTemplate' : 'AnalysisTemplate'}"
            name: ${y.templateName}
    doubts:
      - if: >-
          object.spec.?strategy.?canary.hasValue() == object.spec.?strategy.?blueGreen.hasValue()
        give: it needs either the strategy canary or blueGreen
      - if: >-
          object.spec.?strategy.?blueGreen.?activeService.orValue('a') ==
          object.spec.?strategy.?blueGreen.?previewService.orValue('')
          || object.spec.?strategy.?canary.?stableService.orValue('a') ==
          object.spec.?strategy.?canary.?canaryService.orValue('')
        give: both of its Services are the same
      - if: >-
          object.spec.?paused.orValue(false)
        give: it is paused
      - if: >-
          object.spec.?workloadRef.?scaleDown.orValue('never') != 'never' && object.spec.?replicas.orValue(1) == 0
        give: it has no replicas, and has scaled its Deployment down
    reads: [spec.replicas, spec.selector, spec.template, spec.minReadySeconds, spec.strategy.canary.maxSurge,
      spec.strategy.canary.maxUnavailable]
    ignores: [spec.revisionHistoryLimit]
    needs:
      - { kind: Service, name: "${object.spec.?strategy.?canary.?stableService}" }
      - { kind: Service, name: "${object.spec.?strategy.?canary.?canaryService}" }
      - { kind: Service, name: "${object.spec.?strategy.?blueGreen.?activeService}" }
      - { kind: Service, name: "${object.spec.?strategy.?blueGreen.?previewService}" }
    gives:
      # rollouts.rs copies the template of a workloadRef, whose Deployment often has the same name.
      - if: has(object.spec.template)
        give:
          apiVersion: apps/v1
          kind: Deployment
          metadata:
            name: "${object.metadata.name + (has(object.spec.workloadRef) ? '-rollout' : '')}"
            labels: ${object.metadata.?labels}
            annotations: ${object.metadata.?annotations}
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

  # A new object of these kinds does nothing until another one refers to it.
  - kinds: [AnalysisTemplate.argoproj.io, ClusterAnalysisTemplate.argoproj.io, TriggerAuthentication.keda.sh,
      ClusterTriggerAuthentication.keda.sh]
    source: [argoproj/argo-rollouts/docs/features/specification.md,
      kedacore/keda-docs/content/docs/2.18/reference/scaledobject-spec.md]

  # Reloader has no kind of its own.
  - kinds: [Deployment.apps, StatefulSet.apps, DaemonSet.apps]
    source: [stakater/Reloader/README.md, stakater/Reloader/pkg/common/common.go]
    restartsWith: >-
      ${x.metadata.?annotations[?'reloader.stakater.com/ignore'].orValue('') != 'true'
      && !object.metadata.?annotations[?x.kind.lowerAscii() + 's.exclude.reloader.stakater.com/reload'].orValue('').split(',')
      .exists(name, name.trim() == x.metadata.name)
      && [object.metadata.?annotations.orValue({}).exists(key,
      key.matches('^(' + x.kind.lowerAscii() + '.)?reloader.stakater.com/(auto|reload|search)$'))
      ? object.metadata.annotations : object.spec.template.?metadata.?annotations.orValue({})].exists(it,
      it[?'reloader.stakater.com/auto'].orValue('').lowerAscii() in ['true', 't', '1']
      || it[?x.kind.lowerAscii() + '.reloader.stakater.com/auto'].orValue('') == 'true'
      || it[?x.kind.lowerAscii() + '.reloader.stakater.com/reload'].orValue('').split(',').exists(name,
      x.metadata.name.matches('^' + name.trim() + '$'))
      || it[?'reloader.stakater.com/search'].orValue('') == 'true'
      && x.metadata.?annotations[?'reloader.stakater.com/match'].orValue('') == 'true')}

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
      - Alert.notification.toolkit.fluxcd.io
      - Provider.notification.toolkit.fluxcd.io
      - Receiver.notification.toolkit.fluxcd.io
    source: [prometheus-operator/prometheus-operator/Documentation/getting-started/design.md,
      VictoriaMetrics/operator/docs/resources/vmrule.md,
      GoogleCloudPlatform/prometheus-engine/pkg/operator/apis/monitoring/v1/pod_types.go,
      grafana/grafana-operator/api/v1beta1/grafanadashboard_types.go, pyrra-dev/pyrra/README.md,
      fluxcd/notification-controller/docs/spec/README.md]
    unknown: [spec.plugins]
    ignores: [spec]
    mayBeRemoved: true

  # Later workflows may name a template, so its removal is unsure.
  - kinds: [WorkflowTemplate.argoproj.io, ClusterWorkflowTemplate.argoproj.io]
    source: [argoproj/argo-workflows/docs/cluster-workflow-templates.md]
    ignores: [spec]

  # These choose the next images, and commit them.
  - kinds: [ImageRepository.image.toolkit.fluxcd.io, ImagePolicy.image.toolkit.fluxcd.io,
      ImageUpdateAutomation.image.toolkit.fluxcd.io]
    source: [fluxcd/image-reflector-controller/docs/spec/v1beta2/imagepolicies.md,
      fluxcd/image-automation-controller/README.md]
    passes: [spec.filterTags, spec.image, spec.policy]
    ignores: [spec]
    mayBeRemoved: true
    refers:
      - kind: ImageRepository
        name: ${object.spec.?imageRepositoryRef.?name}
        namespace: ${object.spec.?imageRepositoryRef.?namespace}
