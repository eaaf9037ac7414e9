# Founds three members by flags and by a file of variables, adds and removes a fourth, replaces one that died, and goes on with the only one
# left. WORK is a folder, PKI has the certificates; C1 to C4 and P1 to P4 are addresses for clients and members.
trap 'kill -9 $(jobs -p) 2>/dev/null; wait' EXIT
all="etcd1=$P1,etcd2=$P2,etcd3=$P3"

settings() { # NUMBER
  local client=C$1 peer=P$1
  cat <<VARIABLES
ETCD_NAME=etcd$1
ETCD_DATA_DIR=$WORK/etcd$1
ETCD_LISTEN_CLIENT_URLS=${!client}
ETCD_ADVERTISE_CLIENT_URLS=${!client}
ETCD_LISTEN_PEER_URLS=${!peer}
ETCD_INITIAL_ADVERTISE_PEER_URLS=${!peer}
ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster-token
ETCD_CLIENT_CERT_AUTH=true
ETCD_TRUSTED_CA_FILE=$PKI/ca.crt
ETCD_CERT_FILE=$PKI/server.crt
ETCD_KEY_FILE=$PKI/server.key
ETCD_PEER_CLIENT_CERT_AUTH=true
ETCD_PEER_TRUSTED_CA_FILE=$PKI/ca.crt
ETCD_PEER_CERT_FILE=$PKI/peer.crt
ETCD_PEER_KEY_FILE=$PKI/peer.key
VARIABLES
}

start() { # NUMBER FLAGS...
  local number=$1
  shift
  : > "$WORK/log$number"
  env $(settings $number) etcd "$@" > "$WORK/log$number" 2>&1 &
  pids[$number]=$!
}

await() { # NUMBER WORDS
  timeout 60 grep -q -m1 "$2" <(tail -n +1 -f --pid=${pids[$1]} "$WORK/log$1") || { cat "$WORK/log$1"; exit 1; }
}

stop() { # NUMBER SIGNAL
  kill -$2 ${pids[$1]}
  wait ${pids[$1]} 2>/dev/null || true
}

for i in 1 2 3; do start $i --initial-cluster=$all --initial-cluster-state=new; done
for i in 1 2 3; do await $i "ready to serve client requests"; done

export ETCDCTL_API=3
export ETCDCTL_ENDPOINTS=$C1,$C2,$C3
export ETCDCTL_CACERT=$PKI/ca.crt
export ETCDCTL_CERT=$PKI/client.crt
export ETCDCTL_KEY=$PKI/client.key
idof() { etcdctl member list | awk -F', ' -v name=$1 '$3 == name { print $1 }'; }
etcdctl member list -w table
etcdctl endpoint status -w table
etcdctl endpoint health
etcdctl put before everything

# A fourth member comes and goes.
etcdctl member add etcd4 --peer-urls=$P4
start 4 --initial-cluster=$all,etcd4=$P4 --initial-cluster-state=existing
await 4 "ready to serve client requests"
etcdctl member remove $(idof etcd4)
await 4 "permanently removed"
etcdctl member update $(idof etcd1) --peer-urls=$P1

# One dies, with its disk.
etcd2=$(idof etcd2)
stop 2 9
export ETCDCTL_ENDPOINTS=$C1,$C3
etcdctl member remove $etcd2
rm -rf "$WORK/etcd2"
etcdctl member add etcd2 --peer-urls=$P2
start 2 --initial-cluster=$all --initial-cluster-state=existing
await 2 "ready to serve client requests"
[ "$(env -u ETCDCTL_ENDPOINTS etcdctl --endpoints=$C2 get before --print-value-only)" = everything ]

# Two die: the third goes on as a cluster of its own, and others join it.
stop 2 9
stop 3 9
stop 1 TERM
start 1 --initial-cluster=$all --force-new-cluster
await 1 "ready to serve client requests"
export ETCDCTL_ENDPOINTS=$C1
[ "$(etcdctl member list | wc -l)" = 1 ]
[ "$(etcdctl get before --print-value-only)" = everything ]
stop 1 TERM
start 1 --initial-cluster=$all
await 1 "ready to serve client requests"
rm -rf "$WORK/etcd2"
etcdctl member add etcd2 --peer-urls=$P2
start 2 --initial-cluster=etcd1=$P1,etcd2=$P2 --initial-cluster-state=existing
await 2 "ready to serve client requests"

# Upkeep. Forcing the new cluster has compacted its history, so there is nothing to compact before the next write.
etcdctl put after recovery
rev=$(etcdctl endpoint status -w json | jq -r '.[0].Status.header.revision')
etcdctl compact $rev
etcdctl defrag
etcdctl snapshot save "$WORK/etcd.db"
etcdctl snapshot status "$WORK/etcd.db" -w table
curl -s --cacert $PKI/ca.crt --cert $PKI/client.crt --key $PKI/client.key $C1/metrics > "$WORK/metrics"
for name in etcd_server_is_leader etcd_server_leader_changes_seen_total etcd_disk_wal_fsync_duration_seconds_bucket \
  etcd_network_peer_round_trip_time_seconds_bucket etcd_server_proposals_failed_total; do
  grep -q "^$name" "$WORK/metrics" || { echo "no $name"; exit 1; }
done
