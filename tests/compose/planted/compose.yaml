# Each variable but TAG and PAUSE has a value that begins with ZQ, which no output may have.
include:
  - included/compose.yaml
x-shared: &shared
  SHARED: $ANCHOR
services:
  db:
    image: shop/db:$TAG
    hostname: $HOST
    user: $USER_NAME
    working_dir: /$FOLDER
    environment:
      <<: *shared
      PASSWORD: $PASSWORD
      URL: postgres://shop:${NESTED}@db/${UNSET:-$PASSWORD}
      FROM_SHELL: ${SHELL_SECRET:-}
      PASSED_ON:
    env_file: [db.env, {path: db.env, format: raw}]
    label_file: db.env
    command: serve --password $COMMAND --token=${SHELL_SECRET:-none}
    healthcheck: {test: "probe -a $CHECK", interval: 5s}
    labels: ["auth=$LABEL", "$LABEL=key"]
    logging: {driver: splunk, options: {splunk-token: $LOGGING}}
    extra_hosts: ["$HOST:10.0.0.1"]
    volumes: ["./$FOLDER:/a", "data:/$FOLDER"]
    networks: {back: {aliases: [$HOST]}}
    secrets: [token]
    configs: [settings]
    post_start: [{command: [register, $HOOK], environment: [A=$HOOK]}]
    restart: always
    x-note: $EXTENSION
  job:
    extends: {file: included/compose.yaml, service: cache}
    entrypoint: [sh, -c]
    command: ["echo $PRINTED; sleep $PAUSE"]
  web:
    build:
      context: https://$GIT_TOKEN@example.com/shop.git
      args: [TOKEN=$ARGUMENT]
    command: $LINE
    depends_on:
      job: {condition: service_completed_successfully}
  debug:
    image: shop/debug
    profiles: [$PROFILE]
    command: $COMMAND
networks:
  back: {labels: {a: $LABEL}}
volumes:
  data: {driver_opts: {o: "password=$MOUNT"}}
secrets:
  token: {environment: PASSWORD}
configs:
  settings: {content: "password: $CONTENT"}
x-sim:
  steps:
    - {at: 20s, run: "docker exec shop-db-1 echo $STEP"}
    - {at: 30s, kill: db}
name: shop
