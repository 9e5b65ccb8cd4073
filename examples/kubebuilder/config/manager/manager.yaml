apiVersion: v1
kind: Namespace
metadata: { name: sites-system }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: controller-manager }
spec:
  selector: { matchLabels: { control-plane: controller-manager } }
  template:
    metadata: { labels: { control-plane: controller-manager } }
    spec:
      serviceAccountName: controller-manager
      containers:
        - name: manager
          image: controller:latest
          args: [--webhook-host=0.0.0.0]
          ports: [{ name: webhook-server, containerPort: 9443 }]
          env: [{ name: TMPDIR, value: /run }]
          volumeMounts: [{ name: certificate, mountPath: /run/k8s-webhook-server/serving-certs }]
      volumes: [{ name: certificate, secret: { secretName: webhook-server-cert } }]
