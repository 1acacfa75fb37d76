# The configuration of the okapi server. After a change, run: systemctl restart okapi
#
# Without changes, the server is a cluster of one, for clients on this machine. To use one of the examples below, remove the "#" before it.
# "okapi serve --help" lists all settings. Write them here without the dashes in front.

# The folder for the data. No other server may use it. For another folder, run "systemctl edit okapi" too, and add ReadWritePaths= with its name.
data-dir: /var/lib/okapi

# The name of this member in its cluster.
name: default

## Clients
#
# To serve clients on other machines, listen on an address that they can reach (0.0.0.0 is all addresses), and name it in advertise-client-urls.
# Without TLS and users, anyone who reaches these ports can read and write everything.
#listen-client-urls: http://0.0.0.0:2379
#advertise-client-urls: http://10.0.0.1:2379
#listen-zookeeper: 0.0.0.0:2181

# Clients of Nacos, Consul and Eureka. These ports have no TLS. Nacos clients also use the port plus 1000.
#listen-nacos: 0.0.0.0:8848
#listen-consul: 0.0.0.0:8500
#listen-eureka: 0.0.0.0:8761

# The four-letter words that the server answers.
#zookeeper-4lw-whitelist: srvr,ruok,isro,mntr,stat

## Cluster
#
# For a cluster of three, set these on each machine before the first start. The last line is the same on all of them.
# If the server has run already, it has data: keep them, and add the other machines with "okapi member add".
#listen-peer-urls: http://10.0.0.1:2380
#initial-advertise-peer-urls: http://10.0.0.1:2380
#initial-cluster: n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380

## TLS
#
# The user okapi must be able to read the keys (chgrp okapi, chmod 640). Change the URLs above to https too.
#cert-file: /etc/okapi/server.crt
#key-file: /etc/okapi/server.key
#trusted-ca-file: /etc/okapi/ca.crt
#peer-cert-file: /etc/okapi/server.crt
#peer-key-file: /etc/okapi/server.key
#peer-trusted-ca-file: /etc/okapi/ca.crt

## Backups
#
# The leader writes a snapshot every hour, and the log every few seconds. Set the same on all members.
# The place is a folder that all members share and the user okapi can write to, or s3://BUCKET/PREFIX.
# For another folder than this one, run "systemctl edit okapi" too, and add ReadWritePaths= with its name.
# For S3, write AWS_ACCESS_KEY_ID=, AWS_SECRET_ACCESS_KEY= and, except at AWS, AWS_ENDPOINT_URL= into /etc/okapi/environment (chmod 600).
#backup-to: /mnt/backups/okapi
#backup-every: 1h
#backup-keep: hourly=24,daily=7,weekly=4

# "okapi backup key" prints a key that encrypts the backups (chgrp okapi, chmod 640). Keep a copy elsewhere.
#backup-key-file: /etc/okapi/backup.key

## Quotas
#
# The memory for etcd keys and for znodes. The default for each is a quarter of the machine's memory. Set the same on all members.
#quota-backend-bytes: 2GiB
#tree-quota-bytes: 2GiB

# The log goes to the journal (journalctl -u okapi). Levels: debug, info, warn, error.
#log-level: info
