# The class of each field of Flux and Argo CD. `--since` takes the steps of the tool for the fields under `follows`. Those
# under `ignores` change nothing in a sync that succeeds. A change of one under `unknown` is unsure.
version: 1
rows:
  - kinds: [Kustomization.kustomize.toolkit.fluxcd.io]
    source: [fluxcd/kustomize-controller/docs/spec/v1/kustomizations.md]
    follows: [spec.commonMetadata, spec.components, spec.decryption.provider, spec.decryption.secretRef,
      spec.deletionPolicy, spec.dependsOn.name, spec.dependsOn.namespace, spec.force, spec.healthChecks, spec.ignore,
      spec.ignoreMissingComponents, spec.images, spec.namePrefix, spec.nameSuffix, spec.patches, spec.patchesJson6902,
      spec.patchesStrategicMerge, spec.path, spec.postBuild.substitute, spec.postBuild.substituteFrom,
      spec.postBuild.substituteStrategy, spec.prune, spec.sourceRef, spec.targetNamespace, spec.wait]
    ignores: [spec.buildMetadata, spec.interval, spec.retryInterval, spec.timeout, spec.validation]
    unknown: [spec.decryption.serviceAccountName, spec.dependsOn.readyExpr, spec.healthCheckExprs, spec.kubeConfig,
      spec.serviceAccountName, spec.suspend]

  - kinds: [HelmRelease.helm.toolkit.fluxcd.io]
    source: [fluxcd/helm-controller/api/v2/helmrelease_types.go]
    follows: [spec.chart.spec.chart, spec.chart.spec.ignoreMissingValuesFiles, spec.chart.spec.reconcileStrategy,
      spec.chart.spec.sourceRef, spec.chart.spec.valuesFiles, spec.chart.spec.version, spec.chartRef, spec.commonMetadata,
      spec.dependsOn.name, spec.dependsOn.namespace, spec.install.crds, spec.install.createNamespace,
      spec.install.disableHooks, spec.install.disableSchemaValidation, spec.install.disableWait, spec.install.skipCRDs,
      spec.install.timeout, spec.postRenderStrategy, spec.postRenderers, spec.releaseName, spec.storageNamespace,
      spec.targetNamespace, spec.timeout, spec.upgrade.chartNameChangeStrategy, spec.upgrade.crds,
      spec.upgrade.disableHooks, spec.upgrade.disableSchemaValidation, spec.upgrade.disableWait, spec.upgrade.timeout,
      spec.values, spec.valuesFrom]
    ignores: [spec.chart.metadata, spec.chart.spec.interval, spec.install.replace, spec.install.serverSideApply,
      spec.install.disableOpenAPIValidation, spec.install.disableWaitForJobs, spec.install.remediation,
      spec.install.strategy, spec.interval, spec.maxHistory, spec.persistentClient, spec.rollback,
      spec.uninstall.disableHooks, spec.uninstall.disableWait, spec.uninstall.keepHistory, spec.uninstall.timeout,
      spec.upgrade.cleanupOnFail, spec.upgrade.disableOpenAPIValidation, spec.upgrade.disableWaitForJobs,
      spec.upgrade.remediation, spec.upgrade.strategy, spec.waitStrategy]
    unknown: [spec.chart.spec.valuesFile, spec.chart.spec.verify, spec.dependsOn.readyExpr, spec.driftDetection,
      spec.healthCheckExprs, spec.install.disableTakeOwnership, spec.kubeConfig, spec.serviceAccountName, spec.suspend,
      spec.test, spec.uninstall.deletionPropagation, spec.upgrade.disableTakeOwnership, spec.upgrade.force,
      spec.upgrade.preserveValues, spec.upgrade.serverSideApply]

  - kinds: [GitRepository.source.toolkit.fluxcd.io]
    source: [fluxcd/source-controller/docs/spec/v1/gitrepositories.md]
    follows: [spec.ignore, spec.ref, spec.sparseCheckout, spec.url]
    ignores: [spec.accessFrom, spec.gitImplementation, spec.interval, spec.timeout]
    unknown: [spec.include, spec.provider, spec.proxySecretRef, spec.recurseSubmodules, spec.secretRef,
      spec.serviceAccountName, spec.suspend, spec.verify]

  - kinds: [OCIRepository.source.toolkit.fluxcd.io]
    source: [fluxcd/source-controller/docs/spec/v1/ocirepositories.md]
    follows: [spec.ref.digest, spec.ref.semver, spec.ref.tag, spec.url]
    ignores: [spec.interval, spec.timeout]
    unknown: [spec.certSecretRef, spec.ignore, spec.insecure, spec.layerSelector, spec.provider, spec.proxySecretRef,
      spec.ref.semverFilter, spec.secretRef, spec.serviceAccountName, spec.suspend, spec.verify]

  - kinds: [HelmRepository.source.toolkit.fluxcd.io]
    source: [fluxcd/source-controller/docs/spec/v1/helmrepositories.md]
    follows: [spec.type, spec.url]
    ignores: [spec.accessFrom, spec.interval, spec.timeout]
    unknown: [spec.certSecretRef, spec.insecure, spec.passCredentials, spec.provider, spec.secretRef, spec.suspend]

  # Each item of `sources` has the classes of `source`.
  - kinds: [Application.argoproj.io]
    source: [argoproj/argo-cd/docs/user-guide/sync-options.md, argoproj/argo-cd/docs/user-guide/sync-waves.md,
      argoproj/argo-cd/docs/user-guide/helm.md]
    follows: [spec.destination, spec.ignoreDifferences, spec.project, spec.source.chart, spec.source.path, spec.source.ref,
      spec.source.repoURL, spec.source.targetRevision, spec.source.directory.exclude, spec.source.directory.include,
      spec.source.directory.jsonnet, spec.source.directory.recurse, spec.source.helm.apiVersions,
      spec.source.helm.fileParameters, spec.source.helm.ignoreMissingValueFiles, spec.source.helm.kubeVersion,
      spec.source.helm.namespace, spec.source.helm.parameters, spec.source.helm.releaseName, spec.source.helm.skipCrds,
      spec.source.helm.skipSchemaValidation, spec.source.helm.valueFiles, spec.source.helm.values,
      spec.source.helm.valuesObject, spec.source.kustomize.commonAnnotations,
      spec.source.kustomize.commonAnnotationsEnvsubst, spec.source.kustomize.commonLabels, spec.source.kustomize.components,
      spec.source.kustomize.forceCommonAnnotations, spec.source.kustomize.forceCommonLabels,
      spec.source.kustomize.ignoreMissingComponents, spec.source.kustomize.images,
      spec.source.kustomize.labelIncludeTemplates, spec.source.kustomize.labelWithoutSelector,
      spec.source.kustomize.namePrefix, spec.source.kustomize.nameSuffix, spec.source.kustomize.namespace,
      spec.source.kustomize.patches, spec.source.kustomize.replicas, spec.sources, spec.syncPolicy.automated,
      spec.syncPolicy.managedNamespaceMetadata, spec.syncPolicy.syncOptions]
    ignores: [spec.info, spec.revisionHistoryLimit, spec.source.helm.passCredentials, spec.source.helm.skipTests,
      spec.source.helm.version, spec.source.kustomize.version, spec.source.name, spec.syncPolicy.retry]
    unknown: [spec.source.kustomize.apiVersions, spec.source.kustomize.kubeVersion, spec.source.plugin,
      spec.source.tagPrefix, spec.sourceHydrator]

  # The generated Applications have the classes above.
  - kinds: [ApplicationSet.argoproj.io]
    source: [argoproj/argo-cd/docs/operator-manual/applicationset/Controlling-Resource-Modification.md]
    follows: [spec.generators, spec.goTemplate, spec.goTemplateOptions, spec.syncPolicy.applicationsSync,
      spec.syncPolicy.preserveResourcesOnDeletion, spec.template, spec.templatePatch]
    ignores: [spec.applyNestedSelectors, spec.preservedFields]
    unknown: [spec.ignoreApplicationDifferences, spec.strategy]

  - kinds: [AppProject.argoproj.io]
    source: [argoproj/argo-cd/pkg/apis/application/v1alpha1/app_project_types.go]
    follows: [spec.clusterResourceBlacklist, spec.clusterResourceWhitelist, spec.destinations,
      spec.namespaceResourceBlacklist, spec.namespaceResourceWhitelist, spec.sourceRepos]
    ignores: [spec.description, spec.orphanedResources, spec.roles]
    unknown: [spec.destinationServiceAccounts, spec.permitOnlyProjectScopedClusters, spec.signatureKeys,
      spec.sourceIntegrity, spec.sourceNamespaces, spec.syncWindows]
