services:
  app:
    build:
      dockerfile_inline: |
        FROM alpine
        WORKDIR /srv
        CMD test $$(pwd) = /srv && exit 4
