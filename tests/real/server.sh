#!/usr/bin/env bash
# Starts a real server in the folders of its official image, and prints its exit code or "runs".
# tests/suite/listeners.rs calls it in new namespaces. SIM_SERVERS has Debian's unpacked packages.
set -euo pipefail
[ $$ = 1 ] || { echo "error: this script needs namespaces of its own" >&2; exit 2; }
ip link set lo up
echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
root=$SIM_SERVERS/root
mkdir -p "$root" && mount -t tmpfs -o mode=755 image "$root" && cd "$root"

mkdir -p dev usr etc/nginx var/cache/nginx var/lib/postgresql/data data run
install -d -m 1777 tmp
install -d -m 3777 -o 999 run/postgresql
ln -s ../run var/run
ln -s usr/bin usr/lib usr/lib64 .
mount --rbind /dev dev
mount -t tmpfs shm dev/shm
mount -t overlay -o "lowerdir=$SIM_SERVERS/usr:/usr" programs usr
mount -t tmpfs -o uid=999,mode=1777 volume var/lib/postgresql/data
mount -t tmpfs -o uid=999,mode=755 volume data
printf '%s\n' nginx:x:101:101::/: postgres:x:999:999::/: >etc/passwd
echo nginx:x:101: >etc/group
cat >etc/nginx/nginx.conf <<END
user nginx; pid /run/nginx.pid; error_log stderr; events {}
http {
    access_log off; server { listen 80; }
    $(printf '%s_temp_path /var/cache/nginx/client_temp; ' client_body proxy fastcgi uwsgi scgi)
}
END
for folder in $EMPTY_DIRS; do mount -t tmpfs -o mode=777 emptyDir ".$folder"; done
if [ "$READ_ONLY" = true ]; then mount -o remount,ro "$root"; fi

postgres=$(echo usr/lib/postgresql/*/bin)
inside=(chroot . env -i -C /data "PATH=/usr/sbin:/usr/bin:/$postgres" PGDATA=/var/lib/postgresql/data)
"${inside[@]}" redis-server --port "$TAKEN_PORT" --save '' >&2 &
for _ in $(seq 100); do ss -Hltn | grep -q . && break; sleep 0.1; done

inside+=(setpriv --reuid "$AS_USER" --clear-groups)
if [ "$DROPS_ALL" = true ]; then inside+=(--inh-caps=-all --bounding-set=-all); fi
if [ "$1" = postgres ]; then
    "${inside[@]}" initdb --no-sync >&2 || { echo $?; exit; }
    set -- "$@" -h '*'
fi
status=0
# nginx tries a busy port for 2.5 s.
timeout -s KILL 6 "${inside[@]}" "$@" >&2 || status=$?
if [ $status = 137 ]; then echo runs; else echo $status; fi
