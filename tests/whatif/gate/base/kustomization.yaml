resources: [web.yaml]
configMapGenerator:
  - { name: settings, literals: [COLOUR=blue] }
