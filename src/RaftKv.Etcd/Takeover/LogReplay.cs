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
internal sealed class LogReplay(EtcdDirectory source, StoreLoad load, TimeSpan leaseTimeMin)
{
    private readonly RejectionCheck _judge = new(load);

    /// <summary>Applies the next entry.</summary>
    /// <exception cref="EtcdFileException">The entry is unreadable, or it changes the v2 store and is not known to be committed.</exception>
    public void Apply(EtcdLogEntry entry)
    {
        LogPosition at = EtcdTakeover.Position(entry.Term, entry.Index);
        EtcdRequestKind kind = entry.IsConfiguration ? EtcdRequestKind.Membership : EtcdRequest.KindOf(entry.Data.Span);
        // Entries up to source.Known were checked for v2 keys when the directory was opened.
        if (kind == EtcdRequestKind.OldStore && entry.Index > source.Known)
        {
            throw new EtcdFileException(
                source.Database.Path, $"lacks the changes of log entry {entry.Index} to etcd's old v2 store, and it is unknown whether that entry is "
                    + "committed; start etcd again, wait until it has applied the entry, and stop it.");
        }
        if (kind == EtcdRequestKind.Membership && entry.Index > source.Known && source.Members.Apply(entry))
            load.SetRecord(at, MemberRegistry.RecordName, EtcdTakeover.Describe(source).ToByteArray());
        else if (kind != EtcdRequestKind.Request)
            load.Pass(at);
        else if (!TryRun(at, Parse(entry)))
            load.Pass(at);
    }

    // Returns false if nothing was passed to the StoreLoad. The caller must then record the entry's position.
    private bool TryRun(LogPosition at, InternalRaftRequest request)
    {
        if (_judge.Refuses(request))
            return false;
        try
        {
            return request switch
            {
                { Put: { } put } => Ran(load.Run(at, Operation.Put(put.Key.Memory, put.Value.Memory, TransactionReader.Options(Mute(put))))),
                { DeleteRange: { } delete } => Ran(load.Run(at, Operation.Delete(Conversions.Range(delete.Key, delete.RangeEnd)))),
                { Txn: { } transaction } => Ran(load.Run(at, Operation.Nested(TransactionReader.Read(Mute(transaction))))),
                { Compaction: { } compaction } => Ran(load.Compact(at, compaction.Revision)),
                { LeaseRevoke: { } revoke } => Ran(load.EndLease(at, revoke.ID)),
                { LeaseGrant: { } grant } => TryGrant(at, grant),
                { LeaseCheckpoint: { } checkpoint } => TryNote(at, checkpoint),
                { Alarm: { Action: not AlarmRequest.Types.AlarmAction.Get } alarm } => TryAlarm(at, alarm),
                _ => UserReplay.TryRun(load, at, request),
            };
        }
        catch (RpcException)
        {
            return false;       // etcd rejected the request too.
        }
    }

    // Ignores a result and returns true: the StoreLoad has recorded the entry's position, whether or not the entry changed anything.
    private static bool Ran(bool _) => true;

    private bool TryGrant(LogPosition at, LeaseGrantRequest grant)
    {
        if (load.HasLease(grant.ID) || grant.TTL > ILeases.TimeToLiveMax.TotalSeconds)
            return false;
        TimeSpan asked = TimeSpan.FromSeconds(Math.Max(0, grant.TTL));
        TimeSpan time = asked < leaseTimeMin ? leaseTimeMin : asked;
        load.SetLeases(at, new ImageLease(grant.ID, time, time));
        return true;
    }

    private bool TryNote(LogPosition at, LeaseCheckpointRequest request)
    {
        ImageLease[] noted =
        [
            .. request.Checkpoints.Where(checkpoint => load.HasLease(checkpoint.ID))
                .Select(checkpoint => new ImageLease(checkpoint.ID, load.TimeToLive(checkpoint.ID), TimeSpan.FromSeconds(checkpoint.RemainingTTL))),
        ];
        load.SetLeases(at, noted);
        return true;
    }

    private bool TryAlarm(LogPosition at, AlarmRequest request)
    {
        if (request.Alarm == AlarmType.None)
            return false;
        load.SetAlarm(at, DatabaseReader.Alarm(request.MemberID, request.Alarm), request.Action == AlarmRequest.Types.AlarmAction.Activate);
        return true;
    }

    private InternalRaftRequest Parse(EtcdLogEntry entry)
    {
        try
        {
            return InternalRaftRequest.Parser.ParseFrom(entry.Data.Span);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw EtcdFileException.Damaged(source.Database.Path, 0, $"entry {entry.Index} of the log beside it cannot be read", e);
        }
    }

    // No client waits for the responses, so skip the reads that only fill them. A range must still run, because an invalid revision fails its
    // transaction.
    private static PutRequest Mute(PutRequest put)
    {
        put.PrevKv = false;
        return put;
    }

    private static TxnRequest Mute(TxnRequest transaction)
    {
        foreach (RequestOp operation in transaction.Success.Concat(transaction.Failure))
        {
            if (operation.RequestPut is { } put)
                Mute(put);
            else if (operation.RequestTxn is { } nested)
                Mute(nested);
            else if (operation.RequestDeleteRange is { } delete)
                delete.PrevKv = false;
            else if (operation.RequestRange is { } range)
                range.CountOnly = true;
        }
        return transaction;
    }
}
