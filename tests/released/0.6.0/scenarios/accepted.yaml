version: 1
accepted:
  - name: own-outage:Deployment/default/cache
    reason: Clients of the cache fall back to the database.
  - name: custom-resource:ServiceMonitor
    reason: They only tell Prometheus what to scrape.
