#!/bin/sh
# Writes a configuration with the node's port, then runs nginx in the foreground.
set -eu
cd "$LEVELHEAD_DATA"
cat > nginx.conf <<CONF
worker_processes 2;
pid nginx.pid;
events {}
http {
    access_log /dev/stdout;
    client_body_temp_path body;
    fastcgi_temp_path fastcgi;
    proxy_temp_path proxy;
    scgi_temp_path scgi;
    uwsgi_temp_path uwsgi;
    server {
        listen 127.0.0.1:$PORT;
        location / { return 200 "hello from $LEVELHEAD_SLOT\n"; }
    }
}
CONF
exec /usr/sbin/nginx -p "$LEVELHEAD_DATA" -c nginx.conf -e stderr -g 'daemon off;'
