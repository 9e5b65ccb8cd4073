version: 1
name: host
duration: 30s
docker: {}
steps:
  - { at: 1s, docker: build -t shop compose/app }
  - { at: 2s, docker: run -d --name app -e DB_PASSWORD=YKvariable busybox sleep 99 }
