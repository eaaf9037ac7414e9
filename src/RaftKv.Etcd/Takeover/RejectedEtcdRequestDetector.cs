using Google.Protobuf;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.Housekeeping;
using RaftKv.Images;
using Kind = RaftKv.Etcd.Wire.Permission.Types.Type;

namespace RaftKv.Etcd.Takeover;

/// <summary>
/// Determines whether etcd rejected a logged request when it applied it, because an alarm was active or the user lacked a permission.
/// </summary>
internal sealed class RejectedEtcdRequestDetector(StoreLoad storeLoad)
{
    public bool WasRejected(InternalRaftRequest request) => IsBlockedByAlarm(request) || UserLacksPermission(request);

    private bool IsBlockedByAlarm(InternalRaftRequest request)
    {
        IReadOnlyList<StoreAlarm> alarms = storeLoad.ListAlarms();
        if (alarms.Count == 0)
            return false;
        bool needsSpace = request.Put is not null || request.LeaseGrant is not null || (request.Txn is { } transaction && HasPut(transaction));
        bool isWrite = needsSpace || request.DeleteRange is not null || request.Txn is not null || request.Compaction is not null
            || request.LeaseRevoke is not null;
        return isWrite && (needsSpace || alarms.Any(alarm => alarm.Kind == AlarmKind.Corrupt));
    }

    private static bool HasPut(TxnRequest transaction) => transaction.Success.Concat(transaction.Failure)
        .Any(operation => operation.RequestPut is not null || (operation.RequestTxn is { } nested && HasPut(nested)));

    private bool UserLacksPermission(InternalRaftRequest request)
    {
        AuthData data = AuthStore.Parse(storeLoad.GetRecord(AuthStore.RecordName));
        if (!data.Enabled)
            return false;
        User? user = AuthStore.FindUser(data, request.Header?.Username ?? "");
        if (AuthChangeReplayer.IsAuthChange(request))
            return user is null || !user.Roles.Contains(AuthStore.RootName);
        (Kind Right, ByteString Key, ByteString RangeEnd)[] requiredPermissions =
        [
            .. RequiredPermissions.Of((object?)request.Put ?? (object?)request.DeleteRange ?? (object?)request.Txn ?? request),
            .. LeaseKeyPermissions(request.LeaseRevoke?.ID ?? request.Put?.Lease ?? 0),
        ];
        // etcd rejects a request that was authorized at an older auth revision.
        bool isAuthStale = request.Header is null || request.Header.AuthRevision < data.Revision;
        return requiredPermissions.Length > 0
            && (user is null || isAuthStale
                || !Array.TrueForAll(requiredPermissions, permission =>
                    KeyPermissionChecker.IsAllowed(data, user, permission.Right, permission.Key, permission.RangeEnd)));
    }

    private IEnumerable<(Kind Right, ByteString Key, ByteString RangeEnd)> LeaseKeyPermissions(long leaseId) => leaseId == 0
        ? []
        : storeLoad.KeysOfLease(leaseId).Select(key => (Kind.Write, EtcdMessageConverter.ToByteString(key), ByteString.Empty));
}
