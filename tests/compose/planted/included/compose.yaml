services:
  cache:
    image: shop/cache
    command: [serve, "${OWN:-}", $PASSWORD]
