services:
  app:
    build: .
    healthcheck: {interval: 5s}
