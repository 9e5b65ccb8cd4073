apiVersion: example.com/v1
kind: Worker
metadata: { name: mail }
spec: { image: "mail:1", size: 3 }
