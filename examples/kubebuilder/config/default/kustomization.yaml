namespace: sites-system
resources: [../crd, ../rbac, ../manager, ../webhook]
