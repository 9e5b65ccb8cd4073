services:
  app:
    build: {context: ., target: app, args: {BASE: busybox, CODE: 7}}
