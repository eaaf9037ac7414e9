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
internal sealed class RejectionCheck(StoreLoad load)
{
    public bool Refuses(InternalRaftRequest request) => IsAlarmed(request) || IsForbidden(request);

    private bool IsAlarmed(InternalRaftRequest request)
    {
        IReadOnlyList<StoreAlarm> alarms = load.ListAlarms();
        if (alarms.Count == 0)
            return false;
        bool takesRoom = request.Put is not null || request.LeaseGrant is not null || (request.Txn is { } transaction && Puts(transaction));
        bool isWork = takesRoom || request.DeleteRange is not null || request.Txn is not null || request.Compaction is not null
            || request.LeaseRevoke is not null;
        return isWork && (takesRoom || alarms.Any(alarm => alarm.Kind == AlarmKind.Corrupt));
    }

    private static bool Puts(TxnRequest transaction) => transaction.Success.Concat(transaction.Failure)
        .Any(operation => operation.RequestPut is not null || (operation.RequestTxn is { } nested && Puts(nested)));

    private bool IsForbidden(InternalRaftRequest request)
    {
        AuthData data = AuthStore.Read(load.GetRecord(AuthStore.RecordName));
        if (!data.Enabled)
            return false;
        User? user = AuthStore.FindUser(data, request.Header?.Username ?? "");
        if (UserReplay.Concerns(request))
            return user is null || !user.Roles.Contains(AuthStore.Root);
        (Kind Right, ByteString Key, ByteString RangeEnd)[] rights =
        [
            .. RequestedKeys.Of((object?)request.Put ?? (object?)request.DeleteRange ?? (object?)request.Txn ?? request),
            .. Leased(request.LeaseRevoke?.ID ?? request.Put?.Lease ?? 0),
        ];
        // etcd rejects a request that was authorized at an older auth revision.
        bool isOld = request.Header is null || request.Header.AuthRevision < data.Revision;
        return rights.Length > 0
            && (user is null || isOld || !Array.TrueForAll(rights, right => Permissions.Allow(data, user, right.Right, right.Key, right.RangeEnd)));
    }

    private IEnumerable<(Kind Right, ByteString Key, ByteString RangeEnd)> Leased(long lease) => lease == 0
        ? []
        : load.KeysOfLease(lease).Select(key => (Kind.Write, Conversions.Bytes(key), ByteString.Empty));
}
