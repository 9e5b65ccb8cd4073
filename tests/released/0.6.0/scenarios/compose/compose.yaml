name: shop
services:
  api:
    image: shop/api:${SHOP_TAG:-1}
    restart: on-failure
    ports: ["8080:80"]
    depends_on:
      database: { condition: service_healthy }
    x-sim:
      needs:
        database: { exitsAfter: 1s }
  database:
    image: postgres:18
    restart: unless-stopped
    healthcheck: { test: pg_isready, interval: 2s }
    x-sim: { readyAfter: 3s }
  tool:
    image: busybox
    profiles: [debug]
x-sim:
  duration: 40s
  steps:
    - { at: 20s, kill: database }
