# Started by docker-compose and by Levelhead, so that the containers can be compared.
x-base: &base
  image: ${IMAGE}
  init: true
  stop_grace_period: 3s

services:
  migrate:
    <<: *base
    entrypoint: []
    command: sh -c 'echo migrated > /data/index.html'
    network_mode: none
    volumes: ["data:/data"]

  my.db:
    <<: *base
    container_name: ${PROJECT}_database
    hostname: store
    entrypoint: httpd -f
    command: ["-p", "8000", "-h", "/data"]
    healthcheck:
      test: wget -qO- "http://127.0.0.1:8000/" # A string runs in a shell.
      interval: 200ms
      timeout: 5s
      retries: 50
      start_period: 1m
    depends_on:
      migrate: { condition: service_completed_successfully }
    volumes:
      - { type: volume, source: data, target: /data, read_only: true }
    ports: ["9002"]
    networks:
      default:
      back: { aliases: [sql], ipv4_address: "${NET}.77" }

  web:
    <<: *base
    command: sh -c 'exec sleep 600' '{port}' "$$HOME" '{{index}} {{end}} {word}'
    user: "1000:2000"
    working_dir: /tmp
    stop_signal: SIGUSR1
    stdin_open: true
    tty: true
    read_only: true
    mem_limit: 64m
    cpus: 0.5
    shm_size: 32mb
    cap_add: [NET_ADMIN]
    cap_drop: [MKNOD]
    devices: ["/dev/null:/dev/nothing:rw"]
    sysctls: [net.core.somaxconn=512]
    ulimits:
      nproc: 1000
      nofile: { soft: 512, hard: 1024 }
    extra_hosts: ["old.example:10.1.2.3"]
    dns: 10.1.2.4
    security_opt: ["no-new-privileges:true"]
    group_add: ["29"]
    labels:
      app.rule: Host(`{port}`) && $${x}
    env_file: web.env
    environment:
      BRACES: '{port} {{port}} {slot} {data} {service:web} {{.Name}} {{end}} {"a": 1}'
      DOLLARS: $$A $${B} $$$$ $PROJECT ${UNSET:-fallback} [${UNSET}]
      a.dotted-name: 5
      LINES: "one\ntwo \"2\""
      OVERRIDDEN: here
      PASSED:
      NOT_PASSED:
      DB_PASSWORD: ${PASSWORD}
      DB_URL: postgres://app:${PASSWORD}@sql/app
    healthcheck:
      test: [CMD, test, "{port}$$", "=", "{port}$$"]
      interval: 200ms
    secrets: [key]
    ports:
      - "${PORT}:80"
      - "127.0.0.1:${PORT}:53/udp"
      - "9000-9001"
    volumes:
      - ./html:/html:ro
      - data:/data
      - /cache
    tmpfs: /run/scratch:size=1048576
    links: ["my.db:linked"]
    depends_on:
      my.db: { condition: service_healthy }
    networks: [default, back]

volumes:
  data:

networks:
  back:
    internal: true
    ipam:
      config: [{ subnet: "${NET}.0/24", gateway: "${NET}.1" }]

secrets:
  key: { file: key.txt }
