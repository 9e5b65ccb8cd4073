# The kinds that give Secrets, and their stores. docs/reference/custom-kinds.md has the format.
version: 1
rows:
  # The values of a given Secret stand for the real ones: they change if those do.
  - kinds: [SealedSecret.bitnami.com]
    source: [bitnami-labs/sealed-secrets/README.md]
    sealed:
      - each: object.spec.?encryptedData.orValue({}).map(key, object.spec.encryptedData[key])
        give:
          value: ${x}
          scope: >-
            ${object.metadata.?annotations[?'sealedsecrets.bitnami.com/cluster-wide'].orValue('') == 'true' ? 'any namespace'
            : object.metadata.?namespace.orValue('default')
            + (object.metadata.?annotations[?'sealedsecrets.bitnami.com/namespace-wide'].orValue('') == 'true' ? '/*'
            : '/' + string(object.metadata.name))}
    doubts:
      - if: >-
          object.spec.?encryptedData.orValue({}).exists(key, value, !value.matches('^[A-Za-z0-9+/=\\s]*$'))
        give: a value of encryptedData is no Base64
      - if: >-
          x.spec.?template.?immutable.orValue(false) && x.spec != object.spec
        give: its Secret is immutable
    reads: [spec.encryptedData, spec.template.data]
    ignores: [spec.template.metadata]
    mayBeRemoved: true
    gives:
      - apiVersion: v1
        kind: Secret
        metadata: { annotations: "${object.spec.?template.?metadata.?annotations}" }
        stringData: ${object.spec.?encryptedData}
        data: ${object.spec.?template.?data.orValue({}).transformMap(key, text, '%x%x'.format([string(text), string(text)]))}

  - kinds: [ExternalSecret.external-secrets.io]
    source: [external-secrets/external-secrets/docs/api/externalsecret.md,
      external-secrets/external-secrets/docs/guides/templating.md,
      external-secrets/external-secrets/docs/guides/ownership-deletion-policy.md]
    passes: [spec.dataFrom]
    unknown: [spec.data.sourceRef, spec.data.remoteRef.version, spec.data.remoteRef.decodingStrategy]
    refers: [{ kind: "${object.spec.?secretStoreRef.?kind.orValue('SecretStore')}", name: "${object.spec.?secretStoreRef.?name}" }]
    needs:
      - if: object.spec.?target.?creationPolicy.orValue('') == 'Merge'
        give: { kind: Secret, name: "${object.spec.target.?name.orValue(object.metadata.name)}" }
      - each: &templates object.spec.?target.?template.?templateFrom.orValue([])
        give: { kind: ConfigMap, name: "${x.?configMap.?name}" }
      - { each: *templates, give: { kind: Secret, name: "${x.?secret.?name}" } }
    doubts:
      - if: >-
          !has(object.spec.data) && !has(object.spec.dataFrom)
        give: it has neither data nor dataFrom
      - if: >-
          object.spec.?data.orValue([]).exists(one, object.spec.data.filter(it, it.secretKey == one.secretKey).size() > 1)
        give: data has a secretKey twice
      - if: >-
          object.spec.?target.?deletionPolicy.orValue('') == 'Delete' && object.spec.target.?creationPolicy.orValue('') in
          ['Merge', 'CreateOrMerge', 'None']
        give: the deletionPolicy Delete needs a Secret of its own
      - if: >-
          (object.spec.?refreshPolicy.orValue('') == 'CreatedOnce' || object.spec.?target.?immutable.orValue(false)
          || object.spec.?refreshPolicy.orValue('') != 'OnChange'
          && string(object.spec.?refreshInterval.orValue('')).matches('^0[smh]?$')) && (object.spec.?data != x.spec.?data
          || object.spec.?target.?template != x.spec.?target.?template)
        give: it never refreshes its Secret, so the change does not arrive
      - if: >-
          (has(object.spec.dataFrom) || object.spec.?target.?template.?mergePolicy.orValue('') == 'Merge'
          || object.spec.?target.?creationPolicy.orValue('') == 'Merge')
          && x.spec.?data.orValue([]).exists(old, !object.spec.?data.orValue([]).exists(it, it.secretKey == old.secretKey))
        give: it no longer fetches a key, which pods may still need
      # `range` and `with` give the dot another meaning.
      - each: >-
          object.spec.?target.?template.?data.orValue({}).map(key, string(object.spec.target.template.data[key]))
          .filter(text, !has(object.spec.dataFrom) && !text.matches('\\{\\{-?\\s*(range|with)\\s'))
          .map(text, text.findAll('\\{\\{[^}]*\\}\\}').filter(action, !action.matches('^\\{\\{-?\\s*["`]')).join()).join()
          .findAll('[\\s({|]\\.[A-Za-z_][\\w-]*').map(it, it.substring(2))
          .filter(key, key.contains('-') || !object.spec.?data.orValue([]).exists(it, it.secretKey == key))
        give: "${'its template reads .' + y + (y.contains('-') ? ', which needs the function index' : ', which data lacks')}"
    reads: [spec.data, spec.secretStoreRef, spec.target.name, spec.target.template.data, spec.target.template.mergePolicy]
    ignores: [spec.refreshInterval, spec.refreshPolicy, spec.target.template.metadata, spec.target.template.engineVersion,
      spec.target.deletionPolicy]
    mayBeRemoved: true
    creates:
      - if: "!(object.spec.?target.?creationPolicy.orValue('') in ['Merge', 'None']) && !object.spec.?target.?manifest.hasValue()"
        give: { kind: Secret, name: &target "${object.spec.?target.?name.orValue(object.metadata.name)}" }
    gives:
      # A template replaces the fetched keys, unless it is merged with them.
      - if: >-
          object.spec.?target.?creationPolicy.orValue('Owner') in ['Owner', 'Orphan']
          && !object.spec.?target.?template.?templateFrom.hasValue() && !object.spec.?target.?manifest.hasValue()
          && (object.spec.?target.?template.?data.orValue({}).size() > 0
          ? object.spec.target.template.?mergePolicy.orValue('Replace') == 'Replace'
          && object.spec.target.template.data.all(key, !key.contains('{{'))
          : !has(object.spec.dataFrom))
        give:
          apiVersion: v1
          kind: Secret
          metadata: { name: *target }
          stringData: >-
            ${object.spec.?target.?template.?data.orValue({}).size() > 0
            ? object.spec.target.template.data.transformMap(key, text, 'template %x of %x'.format([string(text),
            object.spec.?data.orValue([]).filter(it, text.contains(it.secretKey)).map(it, string(it.remoteRef.key)).join()]))
            : object.spec.data.transformMapEntry(at, it,
            {it.secretKey: 'from ' + it.remoteRef.key + ' ' + it.remoteRef.?property.orValue('')})}

  - kinds: [Certificate.cert-manager.io]
    source: [cert-manager/cert-manager/internal/apis/certmanager/validation/certificate.go]
    passes: [spec.commonName, spec.ipAddresses, spec.issuerRef, spec.privateKey, spec.uris, spec.usages]
    refers:
      - if: object.spec.?issuerRef.?group.orValue('') in ['', 'cert-manager.io']
        give: { kind: "${object.spec.?issuerRef.?kind.orValue('Issuer')}", name: "${object.spec.?issuerRef.?name}" }
    needs:
      - each: "['jks', 'pkcs12']"
        give: { kind: Secret, name: "${object.spec.?keystores[?x].?passwordSecretRef.?name}" }
    doubts:
      - if: >-
          duration(object.spec.?duration.orValue('2160h')) < duration('1h')
        give: its duration is below one hour
      - if: >-
          duration(object.spec.?renewBefore.orValue('0s')) >= duration(object.spec.?duration.orValue('2160h'))
        give: renewBefore is not below its duration
      - if: >-
          has(object.spec.renewBefore) && has(object.spec.renewBeforePercentage)
        give: it has both renewBefore and renewBeforePercentage
      - if: >-
          x.spec.?dnsNames.orValue([]).exists(name, !object.spec.?dnsNames.orValue([]).exists(it, it == name || it == '*.'
          + name.substring(name.indexOf('.') + 1)))
        give: it no longer covers one of its dnsNames
    reads: [spec.secretName, spec.dnsNames]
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
    source: [isindir/sops-secrets-operator/api/v1alpha3/sopssecret_types.go]
    doubts:
      - if: >-
          object.spec.?suspend.orValue(false) && object.spec != x.spec
        give: it is suspended, so its Secrets stay as they are
      - if: >-
          has(x.sops) && !has(object.sops)
        give: it has lost the keys of SOPS
    reads: [spec.secretTemplates.name, spec.secretTemplates.stringData, spec.secretTemplates.data]
    ignores: [sops.mac, sops.lastmodified, sops.version]
    passes: [sops]
    mayBeRemoved: true
    gives:
      - each: object.spec.secretTemplates
        give:
          # The name may be encrypted, too. The row then does not fit.
          apiVersion: v1
          kind: Secret
          metadata: { name: "${[x.name].filter(name, !name.startsWith('ENC['))[0]}" }
          stringData: ${x.?stringData}
          data: ${x.?data.orValue({}).transformMap(key, text, '%x%x'.format([string(text), string(text)]))}

  - kinds: [KafkaUser.kafka.strimzi.io]
    source: [strimzi/strimzi-kafka-operator/user-operator/src/main/java/io/strimzi/operator/user/model/KafkaUserModel.java]
    passes: [spec.authorization.acls, spec.quotas]
    creates:
      - if: object.?spec.?authentication.?type.orValue('') in ['tls', 'scram-sha-512']
        give: { kind: Secret, name: "${object.metadata.name}" }
    needs: [{ kind: Secret, name: "${object.?spec.?authentication.?password.?valueFrom.?secretKeyRef.?name}" }]

  - kinds: [OnePasswordItem.onepassword.com]
    source: [1Password/onepassword-operator/USAGEGUIDE.md]
    passes: [spec.itemPath]
    mayBeRemoved: true
    creates: [{ kind: Secret, name: "${object.metadata.name}" }]

  - kinds: [VaultStaticSecret.secrets.hashicorp.com]
    source: [hashicorp/vault-secrets-operator/api/v1beta1/vaultstaticsecret_types.go]
    passes: [spec.mount, spec.path, spec.version]
    needs:
      - if: "!object.spec.destination.?create.orValue(false)"
        give: { kind: Secret, name: "${object.spec.destination.name}" }
    reads: [spec.destination.name]
    ignores: [spec.refreshAfter]
    creates:
      - if: object.spec.destination.?create.orValue(false)
        give: { kind: Secret, name: "${object.spec.destination.name}" }

  - kinds: [DopplerSecret.secrets.doppler.com]
    source: [datreeio/CRDs-catalog/secrets.doppler.com/dopplersecret_v1alpha1.json]
    passes: [spec.config, spec.project]
    reads: [spec.managedSecret.name, spec.managedSecret.namespace]
    ignores: [spec.resyncSeconds]
    creates:
      - { kind: Secret, name: "${object.spec.managedSecret.name}", namespace: "${object.spec.managedSecret.?namespace}" }

  - kinds: [ObjectBucketClaim.objectbucket.io]
    source: [rook/rook/Documentation/Storage-Configuration/Object-Storage-RGW/ceph-object-bucket-claim.md]
    passes: [spec.additionalConfig]
    creates: [{ kind: Secret, name: "${object.metadata.name}" }, { kind: ConfigMap, name: "${object.metadata.name}" }]

  # A new object of these kinds does nothing until another one refers to it.
  - kinds: [SecretStore.external-secrets.io, ClusterSecretStore.external-secrets.io]
    source: [external-secrets/external-secrets/docs/api/secretstore.md]
    ignores: [spec.refreshInterval, spec.retrySettings]

  - kinds: [Issuer.cert-manager.io, ClusterIssuer.cert-manager.io]
    source: [cert-manager/cert-manager/pkg/apis/certmanager/v1/types_issuer.go]
    ignores: [spec.acme.email]
