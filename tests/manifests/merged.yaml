apiVersion: v1
kind: Pod
metadata: {name: first, name: merged}
spec:
  terminationGracePeriodSeconds: 30
  <<: {terminationGracePeriodSeconds: 010, containers: [{name: c, image: web}]}
...
apiVersion: v1
kind: Pod
metadata: {name: dropped}
