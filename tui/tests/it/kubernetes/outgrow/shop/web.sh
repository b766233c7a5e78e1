busybox httpd -f -p "$PORT" -h www &

# Requests in progress get time to end. The container's end would kill their processes.
trap 'kill $!; sleep 5; exit' TERM
wait
