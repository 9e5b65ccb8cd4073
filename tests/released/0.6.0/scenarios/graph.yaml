version: 1
# Who calls whom. Set the need of a call to required, optional or none, and add the calls that no setting shows.
graph:
  assume: unknown
  entries:
  - { service: service/web, through: [LoadBalancer] }
  calls:
  - { from: deployment/web, to: service/cache, port: 6379, need: unknown, foundIn: { variable: CACHE_ADDR } }
  load: []
