version: 1
name: docker-requests
duration: 1m
docker: {}
steps: [{ at: 0s, run: docker run -d --name web nginx }, { at: 50s, run: docker kill web }]
traffic: [{ service: web, rate: 1/s, start: 20s }]
