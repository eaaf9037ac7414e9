#!/usr/bin/env bash
# Records what a real etcd answers to the commands in Stories. Wants etcd and etcdctl on the PATH; run it with each version of etcdctl.
set -euo pipefail
cd "$(dirname "$0")/../../.."
RAFTKV_LONG=1 dotnet run --project tests/RaftKv.Etcd.Tests -- --explicit only --filter-method '*.Record_what_etcd_answers' --no-progress
