name: shop
services:
  web:
    build: { context: app, args: { TOKEN: "${TOKEN}", OTHER: ZQargument } }
    env_file: web.env
    environment: { DB_PASSWORD: ZQwritten, FROM_FILE: "${TOKEN}" }
    labels: { key: ZQlabel }
    secrets: [db]
    configs: [settings]
  cache:
    image: redis
    command: redis-server --requirepass ${TOKEN}
secrets:
  db: { file: app/secrets.yml }
configs:
  settings: { content: "password: ZQconfig" }
x-sim: { duration: 20s }
