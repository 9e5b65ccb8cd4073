services:
  app:
    image: busybox
    command: sh -c "test -f /x && exit 0; touch /x; exit 1"
    restart: on-failure
