# The API survives the loss of one replica, but not that of its network. The proxy never reaches db.
name: net
services:
  db: { image: mongo, scale: 2, networks: [back] }
  api: { image: api, networks: [front, back], x-sim: { needs: { db: { exitsAfter: 5s } } } }
  sidecar: { image: agent, network_mode: "service:api", x-sim: { needs: [db] } }
  proxy: { image: nginx, networks: [front], x-sim: { needs: { db: { exitsAfter: 5s } } } }
networks: { front: {}, back: {} }
x-sim:
  steps:
    - { at: 10s, kill: net-db-1 }
    - { at: 30s, run: docker network disconnect net_back net-api-1 }
