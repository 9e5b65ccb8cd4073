# Each of these works with Docker Compose.
services:
  dual-stack: { image: nginx, ports: ["0.0.0.0:80:80", "[::]:80:80"] }
  marker: { image: tool, command: sleep infinity, healthcheck: { test: test -f /shared/ready } }
  subcommand: { image: tool, command: test }
