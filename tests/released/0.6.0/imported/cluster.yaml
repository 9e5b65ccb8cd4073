# Written by sim import. Add steps, faults, traffic and expectations as in any scenario.
version: 1
name: cluster
description: 3 nodes, 3 running pods, 1 PodDisruptionBudget, as of 2026-01-01 00:01
  UTC
startTime: "2026-01-01T00:01:04Z"
duration: 10m
cluster:
  controlPlane:
    zones:
    - control-plane
  images:
    list:
      tool:1:
        missing: true
      web:1:
        size: "5000000"
  kubernetesVersion: "1.34"
behaviours:
  deployment/shop/web:
    readyAfter:
      constant: 4s
    readyEstimate:
      constant: 4s
      high: 5s
      low: 0s
  pod/shop/broken: {}
  statefulset/shop/db: {}
imported:
  knowledge:
    absentKinds: []
    assumed:
    - kind: PersistentVolumeClaim
      name: data-db-0
      namespace: shop
    - kind: PersistentVolume
      name: data-db-0.shop
    customControllers:
    - owner:
        kind: Database
        name: db
        namespace: shop
      pods:
      - db-0
      workloads:
      - kind: StatefulSet
        name: db
        namespace: shop
    finalizersRemoved: []
    incompleteKinds: []
    notModelled:
      ConfigMap: 1
      Database.example.com: 1
    symptoms:
    - object:
        kind: Node
        name: node-c
      trouble:
        node: silent
    - container: tool
      object:
        kind: Pod
        name: broken
        namespace: shop
      trouble:
        pull:
          error: unknown
          image: tool:1
    unhealthy:
    - object:
        kind: Node
        name: node-c
      reason: NotReady
    - object:
        kind: Pod
        name: broken
        namespace: shop
      reason: ImagePullBackOff
  objects:
  - '{"apiVersion":"v1","data":{"mode":"<redacted>"},"kind":"ConfigMap","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","name":"settings","namespace":"shop","uid":"c1"}}'
  - '{"apiVersion":"apps/v1","data":{"spec":{"template":{"$patch":"replace","metadata":{"labels":{"app":"db","clustersim.io/owner":"bed5e95617435004"}},"spec":{"containers":[{"image":"db:1","imagePullPolicy":"IfNotPresent","name":"db","resources":{},"terminationMessagePath":"/dev/termination-log","terminationMessagePolicy":"File"}],"dnsPolicy":"ClusterFirst","enableServiceLinks":true,"restartPolicy":"Always","schedulerName":"default-scheduler","securityContext":{},"terminationGracePeriodSeconds":30}}}},"kind":"ControllerRevision","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","labels":{"app":"db","clustersim.io/owner":"bed5e95617435004","controller-revision-hash":"db-0"},"name":"db-0","namespace":"shop","ownerReferences":[{"apiVersion":"apps/v1","blockOwnerDeletion":true,"controller":true,"kind":"StatefulSet","name":"db","uid":"imported-bed5e95617435004"}],"uid":"imported-ce3d969d5305ff62"},"revision":1}'
  - '{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"creationTimestamp":"2026-01-01T00:00:00Z","name":"web","namespace":"shop","uid":"d1"},"spec":{"progressDeadlineSeconds":600,"replicas":2,"revisionHistoryLimit":10,"selector":{"matchLabels":{"app":"web"}},"strategy":{"rollingUpdate":{"maxSurge":"25%","maxUnavailable":"25%"},"type":"RollingUpdate"},"template":{"metadata":{"labels":{"app":"web"}},"spec":{"containers":[{"env":[{"name":"MODE","value":"<redacted>"}],"image":"web:1","imagePullPolicy":"IfNotPresent","name":"web","readinessProbe":{"failureThreshold":3,"httpGet":{"path":"/","port":80,"scheme":"HTTP"},"periodSeconds":2,"successThreshold":1,"timeoutSeconds":1},"resources":{"requests":{"cpu":"250m"}},"terminationMessagePath":"/dev/termination-log","terminationMessagePolicy":"File"}],"dnsPolicy":"ClusterFirst","restartPolicy":"Always","schedulerName":"default-scheduler","securityContext":{},"terminationGracePeriodSeconds":30}}},"status":{}}'
  - '{"apiVersion":"example.com/v1","kind":"Database","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","name":"db","namespace":"shop","uid":"x1"}}'
  - '{"apiVersion":"v1","kind":"Namespace","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","name":"shop","uid":"ns1"},"spec":{},"status":{}}'
  - '{"apiVersion":"v1","kind":"Node","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","labels":{"topology.kubernetes.io/zone":"a"},"name":"node-a","uid":"n1"},"spec":{},"status":{"allocatable":{"cpu":"2","memory":"4Gi","pods":"110"},"capacity":{},"conditions":[{"status":"True","type":"Ready"}],"images":[{"names":["web:1"],"sizeBytes":5000000}],"nodeInfo":{"kubeletVersion":"v1.34.1"}}}'
  - '{"apiVersion":"v1","kind":"Node","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","labels":{"topology.kubernetes.io/zone":"b"},"name":"node-b","uid":"n2"},"spec":{},"status":{"allocatable":{"cpu":"2","memory":"4Gi","pods":"110"},"capacity":{},"conditions":[{"status":"True","type":"Ready"}],"images":[{"names":["web:1"],"sizeBytes":5000000}],"nodeInfo":{"kubeletVersion":"v1.34.1"}}}'
  - '{"apiVersion":"v1","kind":"Node","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","labels":{"topology.kubernetes.io/zone":"b"},"name":"node-c","uid":"n3"},"spec":{"taints":[{"effect":"NoSchedule","key":"repair"}],"unschedulable":true},"status":{"allocatable":{"cpu":"2","memory":"4Gi","pods":"110"},"capacity":{},"conditions":[{"status":"Unknown","type":"Ready"}]}}'
  - '{"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"annotations":{"pv.kubernetes.io/bind-completed":"yes"},"creationTimestamp":"2026-01-01T00:01:04Z","name":"data-db-0","namespace":"shop","uid":"imported-7b54cd7d95107078"},"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}},"volumeMode":"Filesystem","volumeName":"data-db-0.shop"},"status":{"phase":"Bound"}}'
  - '{"apiVersion":"v1","kind":"PersistentVolume","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","name":"data-db-0.shop","uid":"imported-d43b287ee9a06e78"},"spec":{"accessModes":["ReadWriteOnce"],"capacity":{"storage":"1Gi"},"claimRef":{"name":"data-db-0","namespace":"shop","uid":"imported-7b54cd7d95107078"},"hostPath":{"path":"/unknown"},"persistentVolumeReclaimPolicy":"Retain","volumeMode":"Filesystem"},"status":{"phase":"Bound"}}'
  - '{"apiVersion":"policy/v1","kind":"PodDisruptionBudget","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","name":"web","namespace":"shop","uid":"b1"},"spec":{"minAvailable":1,"selector":{"matchLabels":{"app":"web"}}},"status":{"conditions":[{"lastTransitionTime":"2026-01-01T00:01:04Z","reason":"SufficientPods","status":"True","type":"DisruptionAllowed"}],"currentHealthy":2,"desiredHealthy":1,"disruptionsAllowed":1,"expectedPods":2}}'
  - '{"apiVersion":"v1","kind":"Pod","metadata":{"annotations":{"clustersim.io/unhealthy":"ImagePullBackOff"},"creationTimestamp":"2026-01-01T00:01:04Z","name":"broken","namespace":"shop","uid":"p4"},"spec":{"containers":[{"image":"tool:1","imagePullPolicy":"IfNotPresent","name":"tool","resources":{},"terminationMessagePath":"/dev/termination-log","terminationMessagePolicy":"File"}],"dnsPolicy":"ClusterFirst","enableServiceLinks":true,"nodeName":"node-a","restartPolicy":"Always","schedulerName":"default-scheduler","securityContext":{},"terminationGracePeriodSeconds":30},"status":{"containerStatuses":[{"image":"","imageID":"","name":"tool","ready":false,"restartCount":0,"state":{"waiting":{"reason":"ImagePullBackOff"}}}],"phase":"Pending"}}'
  - '{"apiVersion":"v1","kind":"Pod","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","labels":{"app":"db","clustersim.io/owner":"bed5e95617435004","controller-revision-hash":"db-0","statefulset.kubernetes.io/pod-name":"db-0"},"name":"db-0","namespace":"shop","ownerReferences":[{"apiVersion":"apps/v1","blockOwnerDeletion":true,"controller":true,"kind":"StatefulSet","name":"db","uid":"imported-bed5e95617435004"}],"uid":"p3"},"spec":{"containers":[{"image":"db:1","imagePullPolicy":"IfNotPresent","name":"db","resources":{},"terminationMessagePath":"/dev/termination-log","terminationMessagePolicy":"File"}],"dnsPolicy":"ClusterFirst","enableServiceLinks":true,"nodeName":"node-a","restartPolicy":"Always","schedulerName":"default-scheduler","securityContext":{},"terminationGracePeriodSeconds":30,"volumes":[{"name":"data","persistentVolumeClaim":{"claimName":"data-db-0"}}]},"status":{"conditions":[{"status":"True","type":"Ready"}],"containerStatuses":[{"image":"","imageID":"","name":"db","ready":true,"restartCount":0,"state":{"running":{"startedAt":"2026-01-01T00:01:00Z"}}}],"phase":"Running"}}'
  - '{"apiVersion":"v1","kind":"Pod","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","labels":{"app":"web","pod-template-hash":"5d8f7c9b6"},"name":"web-5d8f7c9b6-aaaaa","namespace":"shop","ownerReferences":[{"apiVersion":"apps/v1","controller":true,"kind":"ReplicaSet","name":"web-5d8f7c9b6","uid":"r1"}],"uid":"p1"},"spec":{"containers":[{"env":[{"name":"MODE","value":"<redacted>"}],"image":"web:1","imagePullPolicy":"IfNotPresent","name":"web","readinessProbe":{"failureThreshold":3,"httpGet":{"path":"/","port":80,"scheme":"HTTP"},"periodSeconds":2,"successThreshold":1,"timeoutSeconds":1},"resources":{"requests":{"cpu":"250m"}},"terminationMessagePath":"/dev/termination-log","terminationMessagePolicy":"File"}],"dnsPolicy":"ClusterFirst","enableServiceLinks":true,"nodeName":"node-a","restartPolicy":"Always","schedulerName":"default-scheduler","securityContext":{},"terminationGracePeriodSeconds":30},"status":{"conditions":[{"lastTransitionTime":"2026-01-01T00:01:04Z","status":"True","type":"Ready"}],"containerStatuses":[{"image":"","imageID":"","name":"web","ready":true,"restartCount":0,"state":{"running":{"startedAt":"2026-01-01T00:01:00Z"}}}],"phase":"Running"}}'
  - '{"apiVersion":"v1","kind":"Pod","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","labels":{"app":"web","pod-template-hash":"5d8f7c9b6"},"name":"web-5d8f7c9b6-bbbbb","namespace":"shop","ownerReferences":[{"apiVersion":"apps/v1","controller":true,"kind":"ReplicaSet","name":"web-5d8f7c9b6","uid":"r1"}],"uid":"p2"},"spec":{"nodeName":"node-b","sameAs":"web-5d8f7c9b6-aaaaa"},"status":{"conditions":[{"lastTransitionTime":"2026-01-01T00:01:04Z","status":"True","type":"Ready"}],"containerStatuses":[{"image":"","imageID":"","name":"web","ready":true,"restartCount":0,"state":{"running":{"startedAt":"2026-01-01T00:01:00Z"}}}],"phase":"Running"}}'
  - '{"apiVersion":"apps/v1","kind":"ReplicaSet","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","labels":{"app":"web","pod-template-hash":"5d8f7c9b6"},"name":"web-5d8f7c9b6","namespace":"shop","ownerReferences":[{"apiVersion":"apps/v1","controller":true,"kind":"Deployment","name":"web","uid":"d1"}],"uid":"r1"},"spec":{"replicas":2,"selector":{"matchLabels":{"app":"web","pod-template-hash":"5d8f7c9b6"}},"template":{"metadata":{"labels":{"app":"web","pod-template-hash":"5d8f7c9b6"}},"spec":{"containers":[{"env":[{"name":"MODE","value":"<redacted>"}],"image":"web:1","imagePullPolicy":"IfNotPresent","name":"web","readinessProbe":{"failureThreshold":3,"httpGet":{"path":"/","port":80,"scheme":"HTTP"},"periodSeconds":2,"successThreshold":1,"timeoutSeconds":1},"resources":{"requests":{"cpu":"250m"}},"terminationMessagePath":"/dev/termination-log","terminationMessagePolicy":"File"}],"dnsPolicy":"ClusterFirst","restartPolicy":"Always","schedulerName":"default-scheduler","securityContext":{},"terminationGracePeriodSeconds":30}}},"status":{"replicas":0}}'
  - '{"apiVersion":"v1","kind":"Service","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","name":"web","namespace":"shop","uid":"s1"},"spec":{"clusterIP":"10.96.0.10","internalTrafficPolicy":"Cluster","ports":[{"port":80,"protocol":"TCP","targetPort":80}],"selector":{"app":"web"},"sessionAffinity":"None","type":"ClusterIP"}}'
  - '{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"creationTimestamp":"2026-01-01T00:01:04Z","generation":1,"labels":{"app":"db","clustersim.io/owner":"bed5e95617435004"},"name":"db","namespace":"shop","ownerReferences":[{"apiVersion":"example.com/v1","controller":true,"kind":"Database","name":"db","uid":"x1"}],"uid":"imported-bed5e95617435004"},"spec":{"ordinals":{"start":0},"persistentVolumeClaimRetentionPolicy":{"whenDeleted":"Retain","whenScaled":"Retain"},"podManagementPolicy":"Parallel","replicas":1,"revisionHistoryLimit":10,"selector":{"matchLabels":{"app":"db","clustersim.io/owner":"bed5e95617435004"}},"template":{"metadata":{"labels":{"app":"db","clustersim.io/owner":"bed5e95617435004"}},"spec":{"containers":[{"image":"db:1","imagePullPolicy":"IfNotPresent","name":"db","resources":{},"terminationMessagePath":"/dev/termination-log","terminationMessagePolicy":"File"}],"dnsPolicy":"ClusterFirst","enableServiceLinks":true,"restartPolicy":"Always","schedulerName":"default-scheduler","securityContext":{},"terminationGracePeriodSeconds":30}},"updateStrategy":{"rollingUpdate":{"partition":0},"type":"RollingUpdate"},"volumeClaimTemplates":[{"metadata":{"name":"data"},"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}},"volumeMode":"Filesystem"},"status":{"phase":"Pending"}}]},"status":{"availableReplicas":1,"collisionCount":0,"readyReplicas":1,"replicas":1}}'
