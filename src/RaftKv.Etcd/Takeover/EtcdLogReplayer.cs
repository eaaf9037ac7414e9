using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Services;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Log;
using RaftKv.Images;
using RaftKv.Leases;
using RaftKv.Raft;
using RaftKv.Transactions;

namespace RaftKv.Etcd.Takeover;

/// <summary>
/// Replays the entries of etcd's log that its database does not include yet. Each entry is checked against the state at its log position, so a
/// request that etcd rejected is rejected again.
/// </summary>
internal sealed class EtcdLogReplayer(EtcdDirectory source, StoreLoad storeLoad, TimeSpan leaseTimeMin)
{
    private readonly RejectedEtcdRequestDetector _rejectionDetector = new(storeLoad);

    /// <summary>Applies the next entry.</summary>
    /// <exception cref="EtcdFileException">The entry is unreadable, or it changes the v2 store and is not known to be committed.</exception>
    public void Apply(EtcdLogEntry entry)
    {
        LogPosition position = EtcdTakeover.ToLogPosition(entry.Term, entry.Index);
        EtcdRequestKind kind = entry.IsConfiguration ? EtcdRequestKind.Membership : EtcdRequest.KindOf(entry.Data.Span);
        // Entries up to source.Known were checked for v2 keys when the directory was opened.
        if (kind == EtcdRequestKind.OldStore && entry.Index > source.Known)
        {
            throw new EtcdFileException(
                source.Database.Path, $"lacks log entry {entry.Index}, which changes etcd's old v2 store and might not be committed; start etcd "
                    + "again, wait until it has applied the entry, and stop it.");
        }
        if (kind == EtcdRequestKind.Membership && entry.Index > source.Known && source.Members.Apply(entry))
            storeLoad.SetRecord(position, EtcdMemberRegistry.RecordName, EtcdTakeover.ToMemberList(source).ToByteArray());
        else if (kind != EtcdRequestKind.Request)
            storeLoad.Pass(position);
        else if (!TryApplyRequest(position, ParseRequest(entry)))
            storeLoad.Pass(position);
    }

    // Returns false if nothing was passed to the StoreLoad. The caller must then record the entry's position.
    private bool TryApplyRequest(LogPosition position, InternalRaftRequest request)
    {
        if (_rejectionDetector.WasRejected(request))
            return false;
        try
        {
            return request switch
            {
                { Put: { } put } => IgnoreResultAndReturnTrue(
                    storeLoad.Run(
                        position, Operation.Put(put.Key.Memory, put.Value.Memory, TxnRequestConverter.ToOptions(RemoveResponseOnlyReads(put))))),
                { DeleteRange: { } delete } => IgnoreResultAndReturnTrue(
                    storeLoad.Run(position, Operation.Delete(EtcdMessageConverter.Range(delete.Key, delete.RangeEnd)))),
                { Txn: { } transaction } => IgnoreResultAndReturnTrue(
                    storeLoad.Run(position, Operation.Nested(TxnRequestConverter.FromWire(RemoveResponseOnlyReads(transaction))))),
                { Compaction: { } compaction } => IgnoreResultAndReturnTrue(storeLoad.Compact(position, compaction.Revision)),
                { LeaseRevoke: { } revoke } => IgnoreResultAndReturnTrue(storeLoad.EndLease(position, revoke.ID)),
                { LeaseGrant: { } grant } => TryGrantLease(position, grant),
                { LeaseCheckpoint: { } checkpoint } => TryCheckpointLeases(position, checkpoint),
                { Alarm: { Action: not AlarmRequest.Types.AlarmAction.Get } alarm } => TrySetAlarm(position, alarm),
                _ => AuthChangeReplayer.TryApply(storeLoad, position, request),
            };
        }
        catch (RpcException)
        {
            return false;       // etcd rejected the request too.
        }
    }

    // Ignores a result and returns true: the StoreLoad has recorded the entry's position, whether or not the entry changed anything.
    private static bool IgnoreResultAndReturnTrue(bool _) => true;

    private bool TryGrantLease(LogPosition position, LeaseGrantRequest grant)
    {
        if (storeLoad.HasLease(grant.ID) || grant.TTL > ILeases.TimeToLiveMax.TotalSeconds)
            return false;
        TimeSpan requestedTtl = TimeSpan.FromSeconds(Math.Max(0, grant.TTL));
        TimeSpan timeToLive = requestedTtl < leaseTimeMin ? leaseTimeMin : requestedTtl;
        storeLoad.SetLeases(position, new ImageLease(grant.ID, timeToLive, timeToLive));
        return true;
    }

    private bool TryCheckpointLeases(LogPosition position, LeaseCheckpointRequest request)
    {
        ImageLease[] leases =
        [
            .. request.Checkpoints.Where(checkpoint => storeLoad.HasLease(checkpoint.ID))
                .Select(
                    checkpoint => new ImageLease(checkpoint.ID, storeLoad.TimeToLive(checkpoint.ID), TimeSpan.FromSeconds(checkpoint.RemainingTTL))),
        ];
        storeLoad.SetLeases(position, leases);
        return true;
    }

    private bool TrySetAlarm(LogPosition position, AlarmRequest request)
    {
        if (request.Alarm == AlarmType.None)
            return false;
        storeLoad.SetAlarm(
            position, EtcdDatabaseImporter.ToStoreAlarm(request.MemberID, request.Alarm), request.Action == AlarmRequest.Types.AlarmAction.Activate);
        return true;
    }

    private InternalRaftRequest ParseRequest(EtcdLogEntry entry)
    {
        try
        {
            return InternalRaftRequest.Parser.ParseFrom(entry.Data.Span);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw EtcdFileException.Damaged(source.Database.Path, 0, $"entry {entry.Index} of its write-ahead log cannot be read", e);
        }
    }

    // No client waits for the responses, so skip the reads that only fill them. A range must still run, because an invalid revision fails its
    // transaction.
    private static PutRequest RemoveResponseOnlyReads(PutRequest put)
    {
        put.PrevKv = false;
        return put;
    }

    private static TxnRequest RemoveResponseOnlyReads(TxnRequest transaction)
    {
        foreach (RequestOp operation in transaction.Success.Concat(transaction.Failure))
        {
            if (operation.RequestPut is { } put)
                RemoveResponseOnlyReads(put);
            else if (operation.RequestTxn is { } nested)
                RemoveResponseOnlyReads(nested);
            else if (operation.RequestDeleteRange is { } delete)
                delete.PrevKv = false;
            else if (operation.RequestRange is { } range)
                range.CountOnly = true;
        }
        return transaction;
    }
}
