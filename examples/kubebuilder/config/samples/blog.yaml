apiVersion: web.example.com/v1
kind: Site
metadata: { name: blog }
spec: { title: Blog, replicas: 2 }
