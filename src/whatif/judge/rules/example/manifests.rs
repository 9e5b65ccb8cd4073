//! The manifests that several examples share. They name no namespace, so they are in `default`.

pub const WEB: &str = "
    apiVersion: apps/v1
    kind: Deployment
    metadata: { name: web }
    spec:
      replicas: 2
      selector: { matchLabels: { app: web } }
      template:
        metadata: { labels: { app: web, tier: front } }
        spec: { containers: [{ name: web, image: web:1, ports: [{ name: http, containerPort: 8080 }] }] }";

pub const WEB_SERVICE: &str = "
    apiVersion: v1
    kind: Service
    metadata: { name: web }
    spec: { selector: { app: web }, ports: [{ port: 80, targetPort: http }] }";

pub const DB: &str = "
    apiVersion: apps/v1
    kind: Deployment
    metadata: { name: db }
    spec:
      selector: { matchLabels: { app: db } }
      template:
        metadata: { labels: { app: db } }
        spec: { containers: [{ name: db, image: db:1, ports: [{ name: sql, containerPort: 5432 }] }] }";

pub const DB_SERVICE: &str = "
    apiVersion: v1
    kind: Service
    metadata: { name: db }
    spec: { selector: { app: db }, ports: [{ port: 5432, targetPort: sql }] }";

/// An environment variable with the address of [`DB_SERVICE`], as a field of a container.
pub const CALLS_DB: &str = "env: [{ name: DB_HOST, value: 'db:5432' }]";

pub const SETTINGS: &str = r#"
    apiVersion: v1
    kind: ConfigMap
    metadata: { name: settings }
    data: { app.json: '{ "workers": 4 }' }"#;

/// The import of [`SETTINGS`], as a field of a container.
pub const READS_SETTINGS: &str = "envFrom: [{ configMapRef: { name: settings } }]";

pub const BACKUP: &str = "
    apiVersion: batch/v1
    kind: CronJob
    metadata: { name: backup }
    spec:
      schedule: 0 3 * * *
      jobTemplate:
        spec: { template: { spec: { restartPolicy: Never, containers: [{ name: backup, image: backup:1 }] } } }";

pub const CERTIFICATE: &str = "
    apiVersion: cert-manager.io/v1
    kind: Certificate
    metadata: { name: web }
    spec: { secretName: web-tls, dnsNames: [shop.example], issuerRef: { name: acme } }";

pub const ACME_ISSUER: &str = "
    apiVersion: cert-manager.io/v1
    kind: Issuer
    metadata: { name: acme }
    spec: { acme: { server: 'https://acme.example', privateKeySecretRef: { name: account } } }";

/// [`WEB`] with further fields in its container.
pub fn web_with(fields: &str) -> String {
    WEB.replace("image: web:1", &format!("image: web:1, {fields}"))
}

/// A manifest with one annotation in its own metadata.
pub fn annotated(manifest: &str, annotation: &str) -> String {
    manifest.replacen("metadata: {", &format!("metadata: {{ annotations: {{ {annotation} }},"), 1)
}
