# Routes and gateways. docs/reference/custom-kinds.md has the format.
version: 1
rows:
  # The simulator reads the hosts and paths of an HTTPRoute itself. whatif/judge/gateways.rs checks listeners and grants.
  - kinds: [HTTPRoute.gateway.networking.k8s.io]
    source: [kubernetes-sigs/gateway-api/site/content/en/reference/api-types/httproute.md,
      kubernetes-sigs/gateway-api/apis/v1/httproute_types.go]
    passes: [spec.rules.filters.requestHeaderModifier, spec.rules.filters.responseHeaderModifier,
      spec.rules.filters.urlRewrite, spec.rules.timeouts]
    refers: &parents
      - each: object.spec.?parentRefs.orValue([]).filter(it, it.?kind.orValue('Gateway') == 'Gateway')
        give: { kind: Gateway, name: "${x.name}", namespace: "${x.?namespace}" }
      - each: object.spec.?rules.orValue([])
        give:
          each: x.?filters.orValue([]).filter(it, has(it.extensionRef))
          give: { kind: "${y.extensionRef.kind}", name: "${y.extensionRef.name}" }
    doubts:
      - if: >-
          object.spec.?rules.orValue([]).exists(rule, rule.?backendRefs.orValue([]).exists(it, it.?kind.orValue('Service')
          == 'Service' && !has(it.port)))
        give: a Service among its backends has no port
      - if: >-
          object.spec.?rules.orValue([]).exists(rule, rule.?backendRefs.orValue([]).size() > 0
          && rule.?filters.orValue([]).exists(it, has(it.requestRedirect)))
        give: a rule has both a redirect and backends
      - if: >-
          object.spec.?rules.orValue([]).exists(rule, rule.?matches.orValue([]).exists(it, it.?path.?type.orValue('') !=
          'RegularExpression' && it.?path.?value.orValue('/').matches('^[^/]|//|#')))
        give: a path is not absolute, or has characters that are refused
      - if: >-
          object.spec.?rules.orValue([]).exists(rule, rule.?backendRefs.orValue([]).size() > 0 && rule.backendRefs.all(it,
          it.?weight.orValue(1) == 0))
        give: all backends of a rule have the weight 0
      - if: >-
          object.spec.?rules.orValue([]).exists(rule, rule.?backendRefs.orValue([]).exists(it, !(it.?group.orValue('') +
          '/' + it.?kind.orValue('Service') in ['/Service', 'core/Service'])))
        give: a backend is no Service, and is not followed
      - if: >-
          x.spec.?parentRefs.orValue([]).exists(old, !object.spec.?parentRefs.orValue([]).exists(it, it.name == old.name
          && it.?kind.orValue('Gateway') == old.?kind.orValue('Gateway')
          && it.?sectionName.orValue('') in ['', old.?sectionName.orValue('')]
          && it.?namespace.orValue(object.metadata.?namespace.orValue(''))
          == old.?namespace.orValue(object.metadata.?namespace.orValue(''))
          && (!has(it.port) || it.port == old.?port.orValue(0))))
        give: it leaves a Gateway or a listener, which its clients may still use
    reads: [spec.hostnames, spec.rules.matches.path, spec.rules.backendRefs, spec.parentRefs]
    unknown: [spec.rules.backendRefs.filters]
    ignores: [spec.rules.name]
    needs: &backends
      - each: object.spec.?rules.orValue([])
        give:
          each: x.?backendRefs.orValue([]).filter(it, it.?kind.orValue('Service') == 'Service')
          give: &service { kind: Service, name: "${y.name}", namespace: "${y.?namespace}", entry: "${y.?port}" }

  - kinds: [GRPCRoute.gateway.networking.k8s.io, TCPRoute.gateway.networking.k8s.io, TLSRoute.gateway.networking.k8s.io,
      UDPRoute.gateway.networking.k8s.io]
    source: [kubernetes-sigs/gateway-api/site/content/en/reference/api-types/grpcroute.md,
      kubernetes-sigs/gateway-api/site/content/en/reference/api-types/tcproute.md,
      kubernetes-sigs/gateway-api/site/content/en/reference/api-types/tlsroute.md,
      kubernetes-sigs/gateway-api/site/content/en/reference/api-types/udproute.md]
    reads: [spec.rules.backendRefs.port]
    needs: *backends
    refers: *parents

  - kinds: [ReferenceGrant.gateway.networking.k8s.io]
    source: [kubernetes-sigs/gateway-api/site/content/en/reference/api-types/referencegrant.md]
    reads: [spec.from, spec.to]

  - kinds: [Gateway.gateway.networking.k8s.io]
    source: [kubernetes-sigs/gateway-api/apis/v1/gateway_types.go,
      cert-manager/cert-manager/pkg/controller/certificate-shim/sync.go]
    reads: [spec.listeners]
    refers:
      - &issuer
        if: object.metadata.?annotations[?'cert-manager.io/issuer-group'].orValue('') in ['', 'cert-manager.io']
        give:
          kind: ${object.metadata.?annotations[?'cert-manager.io/issuer-kind'].orValue('Issuer')}
          name: ${object.metadata.?annotations[?'cert-manager.io/issuer']}
      - &clusterIssuer { kind: ClusterIssuer, name: "${object.metadata.?annotations[?'cert-manager.io/cluster-issuer']}" }
    doubts:
      - if: >-
          object.spec.listeners.exists(one, object.spec.listeners.filter(it, it.name == one.name || it.port == one.port
          && it.protocol == one.protocol && it.?hostname == one.?hostname).size() > 1)
        give: two listeners have the same name, or the same port and hostname
      - if: >-
          object.spec.listeners.exists(it, it.protocol in ['HTTP', 'TCP', 'UDP'] ? has(it.tls) : it.protocol == 'HTTPS'
          && !it.?tls.?certificateRefs.hasValue() && !it.?tls.?options.hasValue())
        give: the tls of a listener does not fit its protocol
      - if: >-
          x.spec.listeners.exists(old, !object.spec.listeners.exists(it, it.port == old.port && it.protocol ==
          old.protocol && (!has(it.hostname) || it.?hostname == old.?hostname) && it.?tls.?mode.orValue('Terminate') ==
          old.?tls.?mode.orValue('Terminate')))
        give: it no longer listens on a port or hostname
    needs:
      # cert-manager creates the Secrets of a Gateway that names an issuer.
      - if: object.metadata.?annotations.orValue({}).all(key, !(key in ['cert-manager.io/issuer', 'cert-manager.io/cluster-issuer']))
        give:
          each: object.spec.listeners
          give:
            each: x.?tls.?certificateRefs.orValue([]).filter(it, it.?kind.orValue('Secret') == 'Secret')
            give: { kind: Secret, name: "${y.name}", namespace: "${y.?namespace}" }

  - kinds: [IngressRoute.traefik.io, IngressRouteTCP.traefik.io, IngressRoute.traefik.containo.us]
    source: [traefik/traefik/pkg/provider/kubernetes/crd/kubernetes_http.go]
    refers:
      - each: object.spec.?routes.orValue([])
        give:
          each: x.?middlewares.orValue([]).filter(it, !it.name.contains('@') || it.name.endsWith('@kubernetescrd'))
          give:
            kind: "${object.kind == 'IngressRoute' ? 'Middleware' : 'MiddlewareTCP'}"
            name: ${y.name}
            namespace: ${y.?namespace}
    doubts:
      - if: >-
          x.spec.?routes.orValue([]).exists(old, !object.spec.?routes.orValue([]).exists(it, it.match == old.match
          || it.match.startsWith(old.match + ' ||')))
        give: one of its routes has gone or matches other requests
      - if: >-
          object.spec.?routes.orValue([]).exists(it, it.match.split('(').size() != it.match.split(')').size()
          || it.match.split('`').size() % 2 == 0)
        give: a rule has unbalanced parentheses or backticks
    passes: [spec.routes.middlewares, spec.routes.services.name, spec.routes.services.passHostHeader,
      spec.routes.services.scheme]
    reads: [spec.routes.kind, spec.routes.match, spec.routes.services.namespace, spec.routes.services.port]
    needs:
      - &services
        each: object.spec.?routes.orValue([])
        give:
          each: x.?services.orValue([]).filter(it, it.?kind.orValue('Service') == 'Service')
          give: *service

  - kinds: [HTTPProxy.projectcontour.io]
    source: [projectcontour/contour/internal/dag/httpproxy_processor.go]
    reads: [spec.routes.services.port]
    passes: [spec.routes.requestHeadersPolicy, spec.routes.responseHeadersPolicy, spec.routes.timeoutPolicy]
    refers:
      - each: object.spec.?includes.orValue([])
        give: { kind: HTTPProxy, name: "${x.name}", namespace: "${x.?namespace}" }
    needs:
      - *services
      - { each: "object.spec.?tcpproxy.?services.orValue([])", give: { kind: Service, name: "${x.name}", entry: "${x.?port}" } }
      - each: "[object.spec.?virtualhost.?tls.?secretName.orValue('')].filter(name, !name.contains('/'))"
        give: { kind: Secret, name: "${x}" }

  - kinds: [Middleware.traefik.io, Middleware.traefik.containo.us]
    source: [traefik/traefik/pkg/provider/kubernetes/crd/traefikio/v1alpha1/middleware.go]
    doubts:
      - if: object.spec.size() > 1
        give: it has several types, and Traefik refuses that
    reads: [spec.basicAuth.secret, spec.digestAuth.secret]
    ignores: [spec.basicAuth.realm]
    passes: [spec.addPrefix, spec.buffering, spec.compress, spec.forwardAuth.authRequestHeaders,
      spec.forwardAuth.authResponseHeaders, spec.headers, spec.stripPrefix]
    refers:
      - each: object.spec.?chain.?middlewares.orValue([]).filter(it, !it.name.contains('@'))
        give: { kind: Middleware, name: "${x.name}", namespace: "${x.?namespace}" }
    needs:
      - { kind: Secret, name: "${object.spec.?basicAuth.?secret}" }
      - { kind: Secret, name: "${object.spec.?digestAuth.?secret}" }

  - kinds: [VirtualService.networking.istio.io]
    source: [istio/api/networking/v1alpha3/virtual_service.proto]
    passes: [spec.http.corsPolicy, spec.http.headers, spec.http.retries, spec.http.rewrite, spec.http.timeout]
    refers:
      - each: object.spec.?gateways.orValue([]).filter(it, it != 'mesh' && !it.contains('.')).map(it, it.split('/'))
        give: { kind: Gateway, name: "${x[x.size() - 1]}", namespace: { if: "x.size() > 1", give: "${x[0]}" } }
    doubts:
      - if: >-
          object.spec.?http.orValue([]).exists(rule, rule.?route.orValue([]).exists(it, has(it.destination.subset)))
        give: it names a subset, and DestinationRules are not followed
      - if: >-
          object.spec.?http.orValue([]).exists(rule, rule.?route.orValue([]).exists(it, it.destination.host.contains('.')
          && !it.destination.host.endsWith('.svc.cluster.local')))
        give: a host with a dot needs the full name of a Service, or a ServiceEntry, which is not followed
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

  # An Ingress is built in. Its annotations name custom objects.
  - kinds: [Ingress.networking.k8s.io]
    source: [cert-manager/cert-manager/pkg/controller/certificate-shim/sync.go,
      traefik/traefik/pkg/provider/kubernetes/crd/kubernetes_http.go]
    refers:
      - *issuer
      - *clusterIssuer
      - each: >-
          object.metadata.?annotations[?'traefik.ingress.kubernetes.io/router.middlewares'].orValue('').split(',')
          .map(it, it.trim()).filter(it, it.endsWith('@kubernetescrd'))
        give: { kind: Middleware, name: "${x}" }
