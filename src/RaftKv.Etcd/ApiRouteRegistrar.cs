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
    public static void AddKvAndWatchRoutes(RpcMethodRegistry registry, KvService kvService, WatchService watchService)
    {
        registry.AddUnaryWithLargeResponse<RangeRequest, RangeResponse>("/etcdserverpb.KV/Range", kvService.Range, "kv/range");
        registry.AddServerStreaming<RangeRequest, RangeStreamResponse>("/etcdserverpb.KV/RangeStream", kvService.RangeStream);
        registry.AddUnary<PutRequest, PutResponse>("/etcdserverpb.KV/Put", kvService.Put, "kv/put");
        // etcd has no kv/delete path, but many examples use it.
        registry.AddUnary<DeleteRangeRequest, DeleteRangeResponse>(
            "/etcdserverpb.KV/DeleteRange", kvService.DeleteRange, "kv/deleterange", "kv/delete");
        registry.AddUnary<TxnRequest, TxnResponse>("/etcdserverpb.KV/Txn", kvService.Txn, "kv/txn");
        registry.AddUnary<CompactionRequest, CompactionResponse>("/etcdserverpb.KV/Compact", kvService.Compact, "kv/compaction");
        registry.AddDuplexStreaming<WatchRequest, WatchResponse>("/etcdserverpb.Watch/Watch", watchService.Watch, "watch");
    }

    public static void AddSessionWriteRoutes(RpcMethodRegistry registry, SessionWriteService writeService)
    {
        registry.AddUnary<OpenSessionRequest, OpenSessionResponse>("/raftkvpb.Writes/OpenSession", writeService.OpenSession);
        registry.AddUnaryWithoutCallGate<SessionWrite, SessionResult>("/raftkvpb.Writes/Write", writeService.Write);
        registry.AddDuplexStreaming<WriteBatch, ResultBatch>("/raftkvpb.Writes/Stream", writeService.Stream);
        registry.AddUnary<DeclareCacheRequest, DeclareCacheResponse>("/raftkvpb.Writes/DeclareCache", writeService.DeclareCache);
        registry.AddUnary<GetRestoreRequest, GetRestoreResponse>("/raftkvpb.Writes/GetRestore", writeService.GetRestore);
    }

    public static void AddClusterAndMaintenanceRoutes(RpcMethodRegistry registry, ClusterService cluster, MaintenanceService maintenance)
    {
        registry.AddUnary<MemberAddRequest, MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", cluster.MemberAdd, "cluster/member/add");
        registry.AddUnary<MemberRemoveRequest, MemberRemoveResponse>(
            "/etcdserverpb.Cluster/MemberRemove", cluster.MemberRemove, "cluster/member/remove");
        registry.AddUnary<MemberUpdateRequest, MemberUpdateResponse>(
            "/etcdserverpb.Cluster/MemberUpdate", cluster.MemberUpdate, "cluster/member/update");
        registry.AddUnary<MemberListRequest, MemberListResponse>("/etcdserverpb.Cluster/MemberList", cluster.MemberList, "cluster/member/list");
        registry.AddUnary<MemberPromoteRequest, MemberPromoteResponse>(
            "/etcdserverpb.Cluster/MemberPromote", cluster.MemberPromote, "cluster/member/promote");
        registry.AddUnary<AlarmRequest, AlarmResponse>("/etcdserverpb.Maintenance/Alarm", maintenance.Alarm, "maintenance/alarm");
        registry.AddUnary<StatusRequest, StatusResponse>("/etcdserverpb.Maintenance/Status", maintenance.Status, "maintenance/status");
        registry.AddUnary<DefragmentRequest, DefragmentResponse>(
            "/etcdserverpb.Maintenance/Defragment", maintenance.Defragment, "maintenance/defragment");
        registry.AddUnary<HashRequest, HashResponse>("/etcdserverpb.Maintenance/Hash", maintenance.Hash, "maintenance/hash");
        registry.AddUnary<HashKVRequest, HashKVResponse>("/etcdserverpb.Maintenance/HashKV", maintenance.HashKV, "maintenance/hashkv");
        registry.AddServerStreaming<SnapshotRequest, SnapshotResponse>(
            "/etcdserverpb.Maintenance/Snapshot", maintenance.Snapshot, "maintenance/snapshot");
        registry.AddUnary<MoveLeaderRequest, MoveLeaderResponse>(
            "/etcdserverpb.Maintenance/MoveLeader", maintenance.MoveLeader, "maintenance/transfer-leadership");
        registry.AddUnary<DowngradeRequest, DowngradeResponse>(
            "/etcdserverpb.Maintenance/Downgrade", maintenance.Downgrade, "maintenance/downgrade");
        registry.AddUnary<FactsRequest, FactsResponse>(CallGate.FactsMethodPath, maintenance.CollectDiagnosticFacts, "raftkv/facts");
        registry.AddUnary<EraseRequest, ErasureResponse>("/raftkv.Erasures/Erase", maintenance.Erase);
        registry.AddUnary<ErasureStatusRequest, ErasureResponse>("/raftkv.Erasures/Status", maintenance.GetErasureStatus);
        registry.AddUnary<DismissRequest, ErasureResponse>("/raftkv.Erasures/Dismiss", maintenance.DismissFormerMembers);
    }

    public static void AddLeaseRoutes(RpcMethodRegistry registry, LeaseService leaseService)
    {
        registry.AddUnary<LeaseGrantRequest, LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", leaseService.LeaseGrant, "lease/grant");
        registry.AddUnary<LeaseRevokeRequest, LeaseRevokeResponse>(
            "/etcdserverpb.Lease/LeaseRevoke", leaseService.LeaseRevoke, "lease/revoke", "kv/lease/revoke");
        registry.AddDuplexStreaming<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            "/etcdserverpb.Lease/LeaseKeepAlive", leaseService.LeaseKeepAlive, "lease/keepalive");
        registry.AddUnary<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse>(
            "/etcdserverpb.Lease/LeaseTimeToLive", leaseService.LeaseTimeToLive, "lease/timetolive", "kv/lease/timetolive");
        registry.AddUnary<LeaseLeasesRequest, LeaseLeasesResponse>(
            "/etcdserverpb.Lease/LeaseLeases", leaseService.LeaseLeases, "lease/leases", "kv/lease/leases");
    }

    public static void AddLockAndElectionRoutes(RpcMethodRegistry registry, LockService lockService, ElectionService electionService)
    {
        registry.AddUnary<LockRequest, LockResponse>("/v3lockpb.Lock/Lock", lockService.Lock, "lock/lock");
        registry.AddUnary<UnlockRequest, UnlockResponse>("/v3lockpb.Lock/Unlock", lockService.Unlock, "lock/unlock");
        registry.AddUnary<CampaignRequest, CampaignResponse>("/v3electionpb.Election/Campaign", electionService.Campaign, "election/campaign");
        registry.AddUnary<ProclaimRequest, ProclaimResponse>("/v3electionpb.Election/Proclaim", electionService.Proclaim, "election/proclaim");
        registry.AddUnary<LeaderRequest, LeaderResponse>("/v3electionpb.Election/Leader", electionService.Leader, "election/leader");
        registry.AddServerStreaming<LeaderRequest, LeaderResponse>("/v3electionpb.Election/Observe", electionService.Observe, "election/observe");
        registry.AddUnary<ResignRequest, ResignResponse>("/v3electionpb.Election/Resign", electionService.Resign, "election/resign");
    }

    public static void AddAuthRoutes(RpcMethodRegistry registry, AuthService auth)
    {
        registry.AddUnary<AuthEnableRequest, AuthEnableResponse>("/etcdserverpb.Auth/AuthEnable", auth.AuthEnable, "auth/enable");
        registry.AddUnary<AuthDisableRequest, AuthDisableResponse>("/etcdserverpb.Auth/AuthDisable", auth.AuthDisable, "auth/disable");
        registry.AddUnary<AuthStatusRequest, AuthStatusResponse>("/etcdserverpb.Auth/AuthStatus", auth.AuthStatus, "auth/status");
        registry.AddUnary<AuthenticateRequest, AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", auth.Authenticate, "auth/authenticate");
        registry.AddUnary<AuthUserAddRequest, AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", auth.UserAdd, "auth/user/add");
        registry.AddUnary<AuthUserGetRequest, AuthUserGetResponse>("/etcdserverpb.Auth/UserGet", auth.UserGet, "auth/user/get");
        registry.AddUnary<AuthUserListRequest, AuthUserListResponse>("/etcdserverpb.Auth/UserList", auth.UserList, "auth/user/list");
        registry.AddUnary<AuthUserDeleteRequest, AuthUserDeleteResponse>("/etcdserverpb.Auth/UserDelete", auth.UserDelete, "auth/user/delete");
        registry.AddUnary<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse>(
            "/etcdserverpb.Auth/UserChangePassword", auth.UserChangePassword, "auth/user/changepw");
        registry.AddUnary<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>(
            "/etcdserverpb.Auth/UserGrantRole", auth.UserGrantRole, "auth/user/grant");
        registry.AddUnary<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse>(
            "/etcdserverpb.Auth/UserRevokeRole", auth.UserRevokeRole, "auth/user/revoke");
        registry.AddUnary<AuthRoleAddRequest, AuthRoleAddResponse>("/etcdserverpb.Auth/RoleAdd", auth.RoleAdd, "auth/role/add");
        registry.AddUnary<AuthRoleGetRequest, AuthRoleGetResponse>("/etcdserverpb.Auth/RoleGet", auth.RoleGet, "auth/role/get");
        registry.AddUnary<AuthRoleListRequest, AuthRoleListResponse>("/etcdserverpb.Auth/RoleList", auth.RoleList, "auth/role/list");
        registry.AddUnary<AuthRoleDeleteRequest, AuthRoleDeleteResponse>("/etcdserverpb.Auth/RoleDelete", auth.RoleDelete, "auth/role/delete");
        registry.AddUnary<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse>(
            "/etcdserverpb.Auth/RoleGrantPermission", auth.RoleGrantPermission, "auth/role/grant");
        registry.AddUnary<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse>(
            "/etcdserverpb.Auth/RoleRevokePermission", auth.RoleRevokePermission, "auth/role/revoke");
    }

    /// <summary>Adds gRPC's standard services: health checks and server reflection.</summary>
    public static void AddHealthAndReflectionRoutes(RpcMethodRegistry registry, HealthService health, Lazy<ReflectionServiceImpl> reflection)
    {
        registry.AddUnary<HealthCheckRequest, HealthCheckResponse>("/grpc.health.v1.Health/Check", health.Check);
        registry.AddServerStreaming<HealthCheckRequest, HealthCheckResponse>("/grpc.health.v1.Health/Watch", health.Watch);
        registry.AddDuplexStreaming<ServerReflectionRequest, ServerReflectionResponse>(
            "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
            (requests, responses, context) => reflection.Value.ServerReflectionInfo(requests, responses, context));
    }
}
