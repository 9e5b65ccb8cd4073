resources: [sites.yaml]
