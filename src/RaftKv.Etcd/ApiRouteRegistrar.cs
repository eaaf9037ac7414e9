using Grpc.Health.V1;
using Grpc.Reflection;
using Grpc.Reflection.V1Alpha;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Services;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Concurrency;

namespace RaftKv.Etcd;

/// <summary>Maps gRPC and JSON paths to the service methods.</summary>
internal static class ApiRouteRegistrar
{
    public static void AddKvAndWatchRoutes(RpcMethodRegistry calls, KvService keys, WatchService watches)
    {
        calls.AddWithLargeResponse<RangeRequest, RangeResponse>("/etcdserverpb.KV/Range", keys.Range, "kv/range");
        calls.AddStream<RangeRequest, RangeStreamResponse>("/etcdserverpb.KV/RangeStream", keys.RangeStream);
        calls.Add<PutRequest, PutResponse>("/etcdserverpb.KV/Put", keys.Put, "kv/put");
        // etcd has no kv/delete path, but many examples use it.
        calls.Add<DeleteRangeRequest, DeleteRangeResponse>(
            "/etcdserverpb.KV/DeleteRange", keys.DeleteRange, "kv/deleterange", "kv/delete");
        calls.Add<TxnRequest, TxnResponse>("/etcdserverpb.KV/Txn", keys.Txn, "kv/txn");
        calls.Add<CompactionRequest, CompactionResponse>("/etcdserverpb.KV/Compact", keys.Compact, "kv/compaction");
        calls.AddDuplex<WatchRequest, WatchResponse>("/etcdserverpb.Watch/Watch", watches.Watch, "watch");
    }

    public static void AddSessionWriteRoutes(RpcMethodRegistry calls, WritesService writes)
    {
        calls.Add<OpenSessionRequest, OpenSessionResponse>("/raftkvpb.Writes/OpenSession", writes.OpenSession);
        calls.AddWithoutGate<SessionWrite, SessionResult>("/raftkvpb.Writes/Write", writes.Write);
        calls.AddDuplex<WriteBatch, ResultBatch>("/raftkvpb.Writes/Stream", writes.Stream);
        calls.Add<DeclareCacheRequest, DeclareCacheResponse>("/raftkvpb.Writes/DeclareCache", writes.DeclareCache);
    }

    public static void AddClusterAndMaintenanceRoutes(RpcMethodRegistry calls, ClusterService cluster, MaintenanceService maintenance)
    {
        calls.Add<MemberAddRequest, MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", cluster.MemberAdd, "cluster/member/add");
        calls.Add<MemberRemoveRequest, MemberRemoveResponse>(
            "/etcdserverpb.Cluster/MemberRemove", cluster.MemberRemove, "cluster/member/remove");
        calls.Add<MemberUpdateRequest, MemberUpdateResponse>(
            "/etcdserverpb.Cluster/MemberUpdate", cluster.MemberUpdate, "cluster/member/update");
        calls.Add<MemberListRequest, MemberListResponse>("/etcdserverpb.Cluster/MemberList", cluster.MemberList, "cluster/member/list");
        calls.Add<MemberPromoteRequest, MemberPromoteResponse>(
            "/etcdserverpb.Cluster/MemberPromote", cluster.MemberPromote, "cluster/member/promote");
        calls.Add<AlarmRequest, AlarmResponse>("/etcdserverpb.Maintenance/Alarm", maintenance.Alarm, "maintenance/alarm");
        calls.Add<StatusRequest, StatusResponse>("/etcdserverpb.Maintenance/Status", maintenance.Status, "maintenance/status");
        calls.Add<DefragmentRequest, DefragmentResponse>(
            "/etcdserverpb.Maintenance/Defragment", maintenance.Defragment, "maintenance/defragment");
        calls.Add<HashRequest, HashResponse>("/etcdserverpb.Maintenance/Hash", maintenance.Hash, "maintenance/hash");
        calls.Add<HashKVRequest, HashKVResponse>("/etcdserverpb.Maintenance/HashKV", maintenance.HashKV, "maintenance/hashkv");
        calls.AddStream<SnapshotRequest, SnapshotResponse>(
            "/etcdserverpb.Maintenance/Snapshot", maintenance.Snapshot, "maintenance/snapshot");
        calls.Add<MoveLeaderRequest, MoveLeaderResponse>(
            "/etcdserverpb.Maintenance/MoveLeader", maintenance.MoveLeader, "maintenance/transfer-leadership");
        calls.Add<DowngradeRequest, DowngradeResponse>(
            "/etcdserverpb.Maintenance/Downgrade", maintenance.Downgrade, "maintenance/downgrade");
        calls.Add<FactsRequest, FactsResponse>("/raftkv.Facts/Collect", maintenance.CollectFacts);
        calls.Add<EraseRequest, ErasureResponse>("/raftkv.Erasures/Erase", maintenance.Erase);
        calls.Add<ErasureStatusRequest, ErasureResponse>("/raftkv.Erasures/Status", maintenance.GetErasureStatus);
        calls.Add<DismissRequest, ErasureResponse>("/raftkv.Erasures/Dismiss", maintenance.Dismiss);
    }

    public static void AddLeaseRoutes(RpcMethodRegistry calls, LeaseService leases)
    {
        calls.Add<LeaseGrantRequest, LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", leases.LeaseGrant, "lease/grant");
        calls.Add<LeaseRevokeRequest, LeaseRevokeResponse>(
            "/etcdserverpb.Lease/LeaseRevoke", leases.LeaseRevoke, "lease/revoke", "kv/lease/revoke");
        calls.AddDuplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            "/etcdserverpb.Lease/LeaseKeepAlive", leases.LeaseKeepAlive, "lease/keepalive");
        calls.Add<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>(
            "/etcdserverpb.Lease/LeaseTimeToLive", leases.LeaseTimeToLive, "lease/timetolive", "kv/lease/timetolive");
        calls.Add<LeaseLeasesRequest, LeaseLeasesResponse>(
            "/etcdserverpb.Lease/LeaseLeases", leases.LeaseLeases, "lease/leases", "kv/lease/leases");
    }

    public static void AddLockAndElectionRoutes(RpcMethodRegistry calls, LockService locks, ElectionService elections)
    {
        calls.Add<LockRequest, LockResponse>("/v3lockpb.Lock/Lock", locks.Lock, "lock/lock");
        calls.Add<UnlockRequest, UnlockResponse>("/v3lockpb.Lock/Unlock", locks.Unlock, "lock/unlock");
        calls.Add<CampaignRequest, CampaignResponse>("/v3electionpb.Election/Campaign", elections.Campaign, "election/campaign");
        calls.Add<ProclaimRequest, ProclaimResponse>("/v3electionpb.Election/Proclaim", elections.Proclaim, "election/proclaim");
        calls.Add<LeaderRequest, LeaderResponse>("/v3electionpb.Election/Leader", elections.Leader, "election/leader");
        calls.AddStream<LeaderRequest, LeaderResponse>("/v3electionpb.Election/Observe", elections.Observe, "election/observe");
        calls.Add<ResignRequest, ResignResponse>("/v3electionpb.Election/Resign", elections.Resign, "election/resign");
    }

    public static void AddAuthRoutes(RpcMethodRegistry calls, AuthService auth)
    {
        calls.Add<AuthEnableRequest, AuthEnableResponse>("/etcdserverpb.Auth/AuthEnable", auth.AuthEnable, "auth/enable");
        calls.Add<AuthDisableRequest, AuthDisableResponse>("/etcdserverpb.Auth/AuthDisable", auth.AuthDisable, "auth/disable");
        calls.Add<AuthStatusRequest, AuthStatusResponse>("/etcdserverpb.Auth/AuthStatus", auth.AuthStatus, "auth/status");
        calls.Add<AuthenticateRequest, AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", auth.Authenticate, "auth/authenticate");
        calls.Add<AuthUserAddRequest, AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", auth.UserAdd, "auth/user/add");
        calls.Add<AuthUserGetRequest, AuthUserGetResponse>("/etcdserverpb.Auth/UserGet", auth.UserGet, "auth/user/get");
        calls.Add<AuthUserListRequest, AuthUserListResponse>("/etcdserverpb.Auth/UserList", auth.UserList, "auth/user/list");
        calls.Add<AuthUserDeleteRequest, AuthUserDeleteResponse>("/etcdserverpb.Auth/UserDelete", auth.UserDelete, "auth/user/delete");
        calls.Add<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse>(
            "/etcdserverpb.Auth/UserChangePassword", auth.UserChangePassword, "auth/user/changepw");
        calls.Add<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>(
            "/etcdserverpb.Auth/UserGrantRole", auth.UserGrantRole, "auth/user/grant");
        calls.Add<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse>(
            "/etcdserverpb.Auth/UserRevokeRole", auth.UserRevokeRole, "auth/user/revoke");
        calls.Add<AuthRoleAddRequest, AuthRoleAddResponse>("/etcdserverpb.Auth/RoleAdd", auth.RoleAdd, "auth/role/add");
        calls.Add<AuthRoleGetRequest, AuthRoleGetResponse>("/etcdserverpb.Auth/RoleGet", auth.RoleGet, "auth/role/get");
        calls.Add<AuthRoleListRequest, AuthRoleListResponse>("/etcdserverpb.Auth/RoleList", auth.RoleList, "auth/role/list");
        calls.Add<AuthRoleDeleteRequest, AuthRoleDeleteResponse>("/etcdserverpb.Auth/RoleDelete", auth.RoleDelete, "auth/role/delete");
        calls.Add<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse>(
            "/etcdserverpb.Auth/RoleGrantPermission", auth.RoleGrantPermission, "auth/role/grant");
        calls.Add<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse>(
            "/etcdserverpb.Auth/RoleRevokePermission", auth.RoleRevokePermission, "auth/role/revoke");
    }

    /// <summary>Adds gRPC's standard services: health checks and server reflection.</summary>
    public static void AddHealthAndReflectionRoutes(RpcMethodRegistry calls, HealthService health, Lazy<ReflectionServiceImpl> reflection)
    {
        calls.Add<HealthCheckRequest, HealthCheckResponse>("/grpc.health.v1.Health/Check", health.Check);
        calls.AddStream<HealthCheckRequest, HealthCheckResponse>("/grpc.health.v1.Health/Watch", health.Watch);
        calls.AddDuplex<ServerReflectionRequest, ServerReflectionResponse>(
            "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
            (requests, responses, context) => reflection.Value.ServerReflectionInfo(requests, responses, context));
    }
}
