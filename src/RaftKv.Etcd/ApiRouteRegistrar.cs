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
    public static void AddKvAndWatchRoutes(RpcMethodRegistry registry, KvService kvService, WatchService watches)
    {
        registry.AddWithLargeResponse<RangeRequest, RangeResponse>("/etcdserverpb.KV/Range", kvService.Range, "kv/range");
        registry.AddStream<RangeRequest, RangeStreamResponse>("/etcdserverpb.KV/RangeStream", kvService.RangeStream);
        registry.Add<PutRequest, PutResponse>("/etcdserverpb.KV/Put", kvService.Put, "kv/put");
        // etcd has no kv/delete path, but many examples use it.
        registry.Add<DeleteRangeRequest, DeleteRangeResponse>(
            "/etcdserverpb.KV/DeleteRange", kvService.DeleteRange, "kv/deleterange", "kv/delete");
        registry.Add<TxnRequest, TxnResponse>("/etcdserverpb.KV/Txn", kvService.Txn, "kv/txn");
        registry.Add<CompactionRequest, CompactionResponse>("/etcdserverpb.KV/Compact", kvService.Compact, "kv/compaction");
        registry.AddDuplex<WatchRequest, WatchResponse>("/etcdserverpb.Watch/Watch", watches.Watch, "watch");
    }

    public static void AddSessionWriteRoutes(RpcMethodRegistry registry, WritesService writes)
    {
        registry.Add<OpenSessionRequest, OpenSessionResponse>("/raftkvpb.Writes/OpenSession", writes.OpenSession);
        registry.AddWithoutGate<SessionWrite, SessionResult>("/raftkvpb.Writes/Write", writes.Write);
        registry.AddDuplex<WriteBatch, ResultBatch>("/raftkvpb.Writes/Stream", writes.Stream);
        registry.Add<DeclareCacheRequest, DeclareCacheResponse>("/raftkvpb.Writes/DeclareCache", writes.DeclareCache);
    }

    public static void AddClusterAndMaintenanceRoutes(RpcMethodRegistry registry, ClusterService cluster, MaintenanceService maintenance)
    {
        registry.Add<MemberAddRequest, MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", cluster.MemberAdd, "cluster/member/add");
        registry.Add<MemberRemoveRequest, MemberRemoveResponse>(
            "/etcdserverpb.Cluster/MemberRemove", cluster.MemberRemove, "cluster/member/remove");
        registry.Add<MemberUpdateRequest, MemberUpdateResponse>(
            "/etcdserverpb.Cluster/MemberUpdate", cluster.MemberUpdate, "cluster/member/update");
        registry.Add<MemberListRequest, MemberListResponse>("/etcdserverpb.Cluster/MemberList", cluster.MemberList, "cluster/member/list");
        registry.Add<MemberPromoteRequest, MemberPromoteResponse>(
            "/etcdserverpb.Cluster/MemberPromote", cluster.MemberPromote, "cluster/member/promote");
        registry.Add<AlarmRequest, AlarmResponse>("/etcdserverpb.Maintenance/Alarm", maintenance.Alarm, "maintenance/alarm");
        registry.Add<StatusRequest, StatusResponse>("/etcdserverpb.Maintenance/Status", maintenance.Status, "maintenance/status");
        registry.Add<DefragmentRequest, DefragmentResponse>(
            "/etcdserverpb.Maintenance/Defragment", maintenance.Defragment, "maintenance/defragment");
        registry.Add<HashRequest, HashResponse>("/etcdserverpb.Maintenance/Hash", maintenance.Hash, "maintenance/hash");
        registry.Add<HashKVRequest, HashKVResponse>("/etcdserverpb.Maintenance/HashKV", maintenance.HashKV, "maintenance/hashkv");
        registry.AddStream<SnapshotRequest, SnapshotResponse>(
            "/etcdserverpb.Maintenance/Snapshot", maintenance.Snapshot, "maintenance/snapshot");
        registry.Add<MoveLeaderRequest, MoveLeaderResponse>(
            "/etcdserverpb.Maintenance/MoveLeader", maintenance.MoveLeader, "maintenance/transfer-leadership");
        registry.Add<DowngradeRequest, DowngradeResponse>(
            "/etcdserverpb.Maintenance/Downgrade", maintenance.Downgrade, "maintenance/downgrade");
        registry.Add<FactsRequest, FactsResponse>("/raftkv.Facts/Collect", maintenance.CollectFacts);
        registry.Add<EraseRequest, ErasureResponse>("/raftkv.Erasures/Erase", maintenance.Erase);
        registry.Add<ErasureStatusRequest, ErasureResponse>("/raftkv.Erasures/Status", maintenance.GetErasureStatus);
        registry.Add<DismissRequest, ErasureResponse>("/raftkv.Erasures/Dismiss", maintenance.Dismiss);
    }

    public static void AddLeaseRoutes(RpcMethodRegistry registry, LeaseService leases)
    {
        registry.Add<LeaseGrantRequest, LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", leases.LeaseGrant, "lease/grant");
        registry.Add<LeaseRevokeRequest, LeaseRevokeResponse>(
            "/etcdserverpb.Lease/LeaseRevoke", leases.LeaseRevoke, "lease/revoke", "kv/lease/revoke");
        registry.AddDuplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            "/etcdserverpb.Lease/LeaseKeepAlive", leases.LeaseKeepAlive, "lease/keepalive");
        registry.Add<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>(
            "/etcdserverpb.Lease/LeaseTimeToLive", leases.LeaseTimeToLive, "lease/timetolive", "kv/lease/timetolive");
        registry.Add<LeaseLeasesRequest, LeaseLeasesResponse>(
            "/etcdserverpb.Lease/LeaseLeases", leases.LeaseLeases, "lease/leases", "kv/lease/leases");
    }

    public static void AddLockAndElectionRoutes(RpcMethodRegistry registry, LockService locks, ElectionService elections)
    {
        registry.Add<LockRequest, LockResponse>("/v3lockpb.Lock/Lock", locks.Lock, "lock/lock");
        registry.Add<UnlockRequest, UnlockResponse>("/v3lockpb.Lock/Unlock", locks.Unlock, "lock/unlock");
        registry.Add<CampaignRequest, CampaignResponse>("/v3electionpb.Election/Campaign", elections.Campaign, "election/campaign");
        registry.Add<ProclaimRequest, ProclaimResponse>("/v3electionpb.Election/Proclaim", elections.Proclaim, "election/proclaim");
        registry.Add<LeaderRequest, LeaderResponse>("/v3electionpb.Election/Leader", elections.Leader, "election/leader");
        registry.AddStream<LeaderRequest, LeaderResponse>("/v3electionpb.Election/Observe", elections.Observe, "election/observe");
        registry.Add<ResignRequest, ResignResponse>("/v3electionpb.Election/Resign", elections.Resign, "election/resign");
    }

    public static void AddAuthRoutes(RpcMethodRegistry registry, AuthService auth)
    {
        registry.Add<AuthEnableRequest, AuthEnableResponse>("/etcdserverpb.Auth/AuthEnable", auth.AuthEnable, "auth/enable");
        registry.Add<AuthDisableRequest, AuthDisableResponse>("/etcdserverpb.Auth/AuthDisable", auth.AuthDisable, "auth/disable");
        registry.Add<AuthStatusRequest, AuthStatusResponse>("/etcdserverpb.Auth/AuthStatus", auth.AuthStatus, "auth/status");
        registry.Add<AuthenticateRequest, AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", auth.Authenticate, "auth/authenticate");
        registry.Add<AuthUserAddRequest, AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", auth.UserAdd, "auth/user/add");
        registry.Add<AuthUserGetRequest, AuthUserGetResponse>("/etcdserverpb.Auth/UserGet", auth.UserGet, "auth/user/get");
        registry.Add<AuthUserListRequest, AuthUserListResponse>("/etcdserverpb.Auth/UserList", auth.UserList, "auth/user/list");
        registry.Add<AuthUserDeleteRequest, AuthUserDeleteResponse>("/etcdserverpb.Auth/UserDelete", auth.UserDelete, "auth/user/delete");
        registry.Add<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse>(
            "/etcdserverpb.Auth/UserChangePassword", auth.UserChangePassword, "auth/user/changepw");
        registry.Add<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>(
            "/etcdserverpb.Auth/UserGrantRole", auth.UserGrantRole, "auth/user/grant");
        registry.Add<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse>(
            "/etcdserverpb.Auth/UserRevokeRole", auth.UserRevokeRole, "auth/user/revoke");
        registry.Add<AuthRoleAddRequest, AuthRoleAddResponse>("/etcdserverpb.Auth/RoleAdd", auth.RoleAdd, "auth/role/add");
        registry.Add<AuthRoleGetRequest, AuthRoleGetResponse>("/etcdserverpb.Auth/RoleGet", auth.RoleGet, "auth/role/get");
        registry.Add<AuthRoleListRequest, AuthRoleListResponse>("/etcdserverpb.Auth/RoleList", auth.RoleList, "auth/role/list");
        registry.Add<AuthRoleDeleteRequest, AuthRoleDeleteResponse>("/etcdserverpb.Auth/RoleDelete", auth.RoleDelete, "auth/role/delete");
        registry.Add<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse>(
            "/etcdserverpb.Auth/RoleGrantPermission", auth.RoleGrantPermission, "auth/role/grant");
        registry.Add<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse>(
            "/etcdserverpb.Auth/RoleRevokePermission", auth.RoleRevokePermission, "auth/role/revoke");
    }

    /// <summary>Adds gRPC's standard services: health checks and server reflection.</summary>
    public static void AddHealthAndReflectionRoutes(RpcMethodRegistry registry, HealthService health, Lazy<ReflectionServiceImpl> reflection)
    {
        registry.Add<HealthCheckRequest, HealthCheckResponse>("/grpc.health.v1.Health/Check", health.Check);
        registry.AddStream<HealthCheckRequest, HealthCheckResponse>("/grpc.health.v1.Health/Watch", health.Watch);
        registry.AddDuplex<ServerReflectionRequest, ServerReflectionResponse>(
            "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
            (requests, responses, context) => reflection.Value.ServerReflectionInfo(requests, responses, context));
    }
}
