services:
  app:
    image: busybox
    command: sh -c "test -f /x && sleep 9999; touch /x; sleep 200; exit 1"
    restart: always
