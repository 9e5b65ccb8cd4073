services:
  app:
    build: .
x-sim:
  steps: [{at: 9s, run: docker compose stop}]
