# Configuration of the keelson service. "keelson help flags" lists every setting, and "keelson config --config-file FILE"
# prints the effective configuration. Restart the service after a change.

name: default
data-dir: /var/lib/keelson

# Compact the oldest history before it fills the quota.
quota-auto-compaction: true

# The server accepts only local clients until you add a network address here.
listen-client-urls: http://127.0.0.1:2379
advertise-client-urls: http://127.0.0.1:2379
listen-peer-urls: http://127.0.0.1:2380
initial-advertise-peer-urls: http://127.0.0.1:2380
initial-cluster: default=http://127.0.0.1:2380
