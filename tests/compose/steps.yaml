name: shop
services:
  db: { image: mongo:8 }
  api:
    image: shop/api
    depends_on:
      db: { condition: service_started, restart: true }
x-sim:
  steps:
    - { at: 1m, run: docker compose restart db }
    - { at: 2m, run: docker compose down }
