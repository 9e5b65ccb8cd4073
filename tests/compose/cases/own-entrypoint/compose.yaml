services:
  app:
    build: .
    entrypoint: [sleep, "9999"]
