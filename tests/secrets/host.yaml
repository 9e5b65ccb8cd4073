version: 1
name: host
duration: 30s
docker: {}
steps:
  - { at: 1s, run: docker build -t shop compose/app }
  - { at: 2s, run: docker run -d --name app -e STEP_TOKEN=YKstep busybox sleep 99 }
