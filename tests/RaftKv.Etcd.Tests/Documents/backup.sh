# Backs a cluster up, makes another one of the backup, replaces a member and frees a full store. E1 to E3 are the members, C1 to C3 and P1 to P3
# addresses of the new ones for clients and each other. PKI has the certificates, WORK is a folder.
trap 'kill -9 $(jobs -p) 2>/dev/null; wait' EXIT
tls="--cacert=$PKI/ca.crt --cert=$PKI/client.crt --key=$PKI/client.key"
etcdctl $tls --endpoints="$E1,$E2,$E3" put /name/1 test
[ "$(etcdctl $tls --endpoints="$E1,$E2,$E3" get /name/1)" = $'/name/1\ntest' ]
etcdctl $tls --endpoints="$E1" snapshot save "$WORK/mysnapshot.db"
etcdctl $tls --endpoints="$E1,$E2,$E3" endpoint status --write-out=table

# What brings it back when all members are lost.
cluster=etcd01=$P1,etcd02=$P2,etcd03=$P3
for i in 1 2 3; do
  peer=P$i
  etcdctl snapshot restore "$WORK/mysnapshot.db" --name=etcd0$i --data-dir="$WORK/data$i" --initial-advertise-peer-urls=${!peer} \
    --initial-cluster $cluster --initial-cluster-token=etcd-cluster
done
for i in 1 2 3; do
  peer=P$i client=C$i
  : > "$WORK/log$i"
  etcd --name=etcd0$i --data-dir="$WORK/data$i" --listen-client-urls=${!client} --advertise-client-urls=${!client} --listen-peer-urls=${!peer} \
    --initial-advertise-peer-urls=${!peer} --initial-cluster=$cluster --cert-file="$PKI/server.crt" --key-file="$PKI/server.key" \
    --trusted-ca-file="$PKI/ca.crt" --peer-cert-file="$PKI/peer.crt" --peer-key-file="$PKI/peer.key" --peer-trusted-ca-file="$PKI/ca.crt" \
    --client-cert-auth --peer-client-cert-auth > "$WORK/log$i" 2>&1 &
  pids[$i]=$!
done
for i in 1 2 3; do
  timeout 60 grep -q -m1 "ready to serve client requests" <(tail -n +1 -f --pid=${pids[$i]} "$WORK/log$i") || { cat "$WORK/log$i"; exit 1; }
done
[ "$(etcdctl $tls --endpoints="$C1,$C2,$C3" get /name/1)" = $'/name/1\ntest' ]
etcdctl $tls --endpoints="$C1" member list | grep "etcd03, $P3"

# A member that is gone makes way for its successor.
gone=$(etcdctl $tls --endpoints="$E1,$E2,$E3" member list | awk -F', ' '$3 == "etcd-3" { print $1 }')
etcdctl $tls --endpoints="$E1" member remove $gone
etcdctl $tls --endpoints="$E1,$E2" member add etcd03 --peer-urls=$PEER4
etcdctl $tls --endpoints="$E1,$E2" member list | grep unstarted

# Space.
revision=$(etcdctl --write-out="json" $tls --endpoints="$E1,$E2" endpoint status | grep -o '"revision":[0-9]*' | grep -o '[0-9]*' | sed -n 1p)
etcdctl $tls --endpoints="$E1,$E2" compact $revision
etcdctl $tls --endpoints="$E1,$E2" defrag
etcdctl --write-out="json" $tls --endpoints="$E1,$E2" alarm disarm
