name: shop
services:
  api:
    image: shop/api
    restart: "no"
    depends_on: [db]
    x-sim:
      needs:
        db: { exitsAfter: 5s }
  db:
    image: postgres:18
    restart: unless-stopped
    x-sim: { readyAfter: 8s }
