services:
  web: { image: "shop/web$SHOP_TAG", depends_on: [db], ports: ["80:80"] }
  db: { image: mongo:8, restart: always, x-sim: { exitsAfter: 20s, exitCode: 3 } }
  shell: { image: shop/shell, profiles: [debug] }
