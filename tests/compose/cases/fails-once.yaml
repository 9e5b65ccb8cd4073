services:
  app:
    image: busybox
    command: sh -c "test -f /marker || { touch /marker; exit 1; }; sleep 9999"
    restart: on-failure
