services:
  web: { image: "shop/web:${SHOP_TAG}", depends_on: [db] }
  db: { image: mongo:8 }
